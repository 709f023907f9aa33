"""Defines a node's turn for an upgrade, and what each event does to it.

The daemon alone stores the turn. A poll orders a change, and `may-upgrade` asks for one. Each
function returns None once the turn has ended.
"""

from collections.abc import Collection
from dataclasses import dataclass, replace
from typing import Final

from trialboot.core.moment import Moment
from trialboot.core.rollout.board_entries import Entry
from trialboot.core.timestamp import NEVER, Timestamp
from trialboot.package_rollout.turn.turn_states import (
    UNJUDGED,
    UPGRADED,
    TurnEvent,
    TurnState,
    find_next_turn_state,
)

SOUND_FOR: Final = 300.0
"""Seconds for which a node must be sound after its upgrade, unless the board's soak is shorter."""
UNUSED_UPGRADE_TURN_LASTS: Final = 7200.0
"""Seconds from a yes to the package run, which include the download."""


@dataclass(frozen=True, slots=True, kw_only=True)
class UpgradeTurn:
    """The board's permission for an upgrade, and how far the node has got with it."""

    at: Timestamp
    """That of its question, which is also its name."""
    plan: tuple[str, ...]
    state: TurnState = TurnState.GRANTED
    losses: tuple[str, ...] = ()
    """What the node lacked before."""
    sound_for: float = SOUND_FOR
    takers: tuple[str, ...] = ()
    """Who has had a yes in this turn, as in `UpgradeRequest`."""
    new: tuple[str, ...] = ()
    """The versions that this node is the first to get, until their soak has ended."""
    soak: Entry | None = None
    """That soak, once it has begun."""
    last_run: Timestamp = NEVER
    """The last package run that it knows of. Any other one is new."""
    sound_since: Moment | None = None
    """While it is verified: the first of an unbroken series of verdicts without a new loss."""
    boot: str = ""
    uptime: float = 0.0
    server_time: Timestamp = NEVER
    """That of the yes, for the board: other nodes cannot know how this one's clock is set."""
    earlier_failures: tuple[Timestamp, ...] = ()
    """The failures that the node had then. Any other one ends the soak."""

    @property
    def granted(self) -> Moment:
        """When the board has said yes."""
        return Moment(at=self.at, boot=self.boot, uptime=self.uptime)

    def after(self, event: TurnEvent) -> "UpgradeTurn | None":
        """Return it in the state that `TURN_MOVES` has for an event."""
        state = find_next_turn_state(self.state, event)
        return None if state is TurnState.NONE else replace(self, state=state)


@dataclass(frozen=True, slots=True, kw_only=True)
class SoakProgress:
    """What a poll has made of a turn's soak."""

    versions: tuple[str, ...]
    """`UpgradeTurn.new` as the poll has read it."""
    report: Entry | None
    """None if the soak has ended."""


def with_yes(turn: UpgradeTurn | None, grant: UpgradeTurn) -> UpgradeTurn:
    """Return a new turn, or the node's own with this upgrade too. A passed one is judged anew."""
    before = turn or replace(grant, state=TurnState.NONE, plan=(), new=())
    added = tuple(version for version in grant.new if version not in before.plan)
    first = before if before.state in UNJUDGED else grant
    return replace(
        before,
        at=first.at,
        boot=first.boot,
        uptime=first.uptime,
        server_time=first.server_time,
        earlier_failures=first.earlier_failures,
        state=find_next_turn_state(before.state, TurnEvent.YES),
        plan=tuple(dict.fromkeys((*grant.plan, *before.plan))),
        takers=tuple(sorted({*before.takers, *grant.takers})),
        new=tuple(dict.fromkeys((*before.new, *added))),
        soak=None if added else before.soak,  # it begins again
    )


def with_last_run(turn: UpgradeTurn, run: Timestamp) -> UpgradeTurn | None:
    """Return a turn after the journal's last run. Each new one needs its own verdicts."""
    if run == turn.last_run:
        return turn
    return replace(turn, last_run=run, sound_since=None).after(TurnEvent.PACKAGE_RUN)


def without_versions(turn: UpgradeTurn, replaced: Collection[str]) -> UpgradeTurn | None:
    """Return a used turn without versions that the node no longer has: it cannot prove those."""
    if turn.state not in UPGRADED or set(turn.new).isdisjoint(replaced):
        return turn
    plan, new = (tuple(x for x in some if x not in replaced) for some in (turn.plan, turn.new))
    rest = replace(turn, plan=plan, new=new)
    return rest if new else with_soak(rest, None)


def with_verdict(turn: UpgradeTurn, now: Moment, *, is_sound: bool) -> UpgradeTurn | None:
    """Pass a turn once the node has been without a new loss for long enough since its upgrade."""
    unproven = replace(turn, sound_since=None)
    if not is_sound or turn.state is not TurnState.VERIFYING:
        return unproven
    if turn.sound_since and now.seconds_since(turn.sound_since) >= turn.sound_for:
        return unproven.after(TurnEvent.SOUND_AS_FIRST if turn.new else TurnEvent.SOUND)
    return replace(turn, sound_since=turn.sound_since or now)


def with_soak(turn: UpgradeTurn, report: Entry | None) -> UpgradeTurn | None:
    """Return a turn with the report on its soak. None ends the soak."""
    if report:
        return replace(turn, soak=report)
    return replace(turn, new=(), soak=None).after(TurnEvent.END_OF_SOAK)


def with_orders(
    turn: UpgradeTurn | None, soak: SoakProgress | None, grant: UpgradeTurn | None
) -> UpgradeTurn | None:
    """Return a turn after a poll, during which it may have moved on or ended."""
    if turn and soak and soak.versions == turn.new:
        turn = with_soak(turn, soak.report)
    return with_yes(turn, grant) if grant else turn


def end_if_unused(turn: UpgradeTurn, given_back: Timestamp, now: Moment) -> UpgradeTurn | None:
    """Return a turn unless its upgrade is not coming. `given_back` is from `may-upgrade`."""
    if given_back == turn.at:
        return turn.after(TurnEvent.GIVEN_BACK)
    has_expired = now.seconds_since(turn.granted) >= UNUSED_UPGRADE_TURN_LASTS
    return turn.after(TurnEvent.UNUSED) if has_expired else turn
