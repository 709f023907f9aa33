"""Writes GRUB's environment block on a real ext4, in a mount namespace of its own.

Arguments: an ext4 image and a folder to mount it on. After each write it prints the variables that
a reader finds who replays no journal, as GRUB does after a power cut.
"""

import json
import subprocess
import sys
from pathlib import Path

from tests.fakes.folder import folder_host
from tests.host.checkpoint_flow import seen
from trialboot.core.basic_host_facts import EntryId
from trialboot.core.menus.grub_environment import parse_variables_or_empty
from trialboot.loaders.boot_files import GRUB_ENVIRONMENT
from trialboot.loaders.one_shots.environment_block import EnvironmentBlock


def on_disk(image: str) -> dict[str, str]:
    """Return the variables in the image's environment block."""
    return parse_variables_or_empty(seen(image, GRUB_ENVIRONMENT).encode())


if __name__ == "__main__":
    image, place = sys.argv[1:]
    mount = ["mount", "-o", "loop", image, place]
    subprocess.run(mount, check=True)
    block = EnvironmentBlock(folder_host(Path(place)))
    block.host.path(GRUB_ENVIRONMENT).parent.mkdir(parents=True)
    block.set(EntryId("candidate"))
    after_set = on_disk(image)
    block.clear_one_shot()
    print(json.dumps({"set": after_set, "forgotten": on_disk(image)}))
