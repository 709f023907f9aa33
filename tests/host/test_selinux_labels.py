"""A relabelling with our file contexts, by SELinux's own compiler and setfiles."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.fakes.folder import write
from tests.unit.packaging.scripts import DASH, ROOT, SILENT, run, with_places, write_program

pytestmark = pytest.mark.host

SCRIPT = "packaging/node/boot/selinux-labels"
TREE, KEPT = "usr/lib/modules/6.12", "usr/lib/trialboot/kept/ab/modules/6.12"
LABELS = {
    "kernel/nic.ko.xz": "modules_object_t",
    "extra/own.ko": "modules_object_t",
    "modules.dep.bin": "modules_dep_t",
    "vmlinuz": "usr_t",
}
CONTEXTS = {
    "/usr(/.*)?": ("any", "lib_t"),
    "/usr/lib/modules(/.*)?": ("any", "modules_object_t"),
    r"/usr/lib/modules/[^/]+/modules\..+": ("file", "modules_dep_t"),
    "/usr/lib/modules/[^/]+/vmlinuz": ("file", "usr_t"),
}
"""The rules of a host's policy, as far as they concern these files."""
BASE = """\
(mls true) (class file (read)) (classorder (file)) (sid kernel) (sidorder (kernel))
(sensitivity s0) (sensitivityorder (s0)) (user system_u) (role object_r)
(userrole system_u object_r) (userlevel system_u (s0)) (userrange system_u ((s0) (s0)))
(sidcontext kernel (system_u object_r lib_t ((s0) (s0)))) (allow lib_t self (file (read)))
"""


def relabel(folder: Path, ours: str) -> dict[str, dict[str, str]]:
    """Relabel a host, then its boot store; return the types of a shared and a kept-only tree."""
    rules = [
        *(f"(type {kind}) (roletype object_r {kind})" for kind in {"lib_t", *LABELS.values()}),
        *(
            f'(filecon "{path}" {form} (system_u object_r {kind} ((s0) (s0))))'
            for path, (form, kind) in CONTEXTS.items()
        ),
    ]
    write(folder, "policy.cil", "\n".join((BASE, *rules, ours)))
    subprocess.run(["secilc", "policy.cil"], cwd=folder, check=True)
    root, alone = folder / "root", KEPT.replace("/ab/", "/cd/")
    for name in LABELS:
        write(root, f"{TREE}/{name}", "")
        write(root, f"{alone}/{name}", "")
        (root / KEPT / name).parent.mkdir(parents=True, exist_ok=True)
        (root / KEPT / name).hardlink_to(root / TREE / name)
    (policy,) = folder.glob("policy.[0-9]*")
    for below in ("usr/lib/modules", "usr/lib/trialboot"):
        argv = ["setfiles", "-m", "-F", "-c", policy, "-r", root, "file_contexts", root / below]
        # With -c it only checks the contexts against the policy; without, it labels.
        subprocess.run([*argv[:-1]], cwd=folder, check=True)
        subprocess.run([*argv[:3], *argv[5:]], cwd=folder, check=True)
    trees = {"shared": root / TREE, "alone": root / alone}
    return {key: {name: type_of(tree / name) for name in LABELS} for key, tree in trees.items()}


def type_of(file: Path) -> str:
    if "security.selinux" not in os.listxattr(file):
        return ""
    return os.getxattr(file, "security.selinux").decode().split(":")[2]


@pytest.mark.skipif(
    os.getuid() != 0 or not (shutil.which("secilc") and shutil.which("setfiles")),
    reason="needs root, secilc and policycoreutils",
)
def test_relabelling_leaves_kept_and_installed_modules_loadable(tmp_path: Path) -> None:
    _, ours, _ = run(DASH, ROOT / SCRIPT, "show")
    found = relabel(tmp_path / "with", ours)
    assert found == {"shared": LABELS, "alone": {**LABELS, "vmlinuz": ""}}
    assert relabel(tmp_path / "without", "")["shared"]["kernel/nic.ko.xz"] == "lib_t"


def test_policy_is_installed_only_with_selinux_and_failure_only_warns(
    tmp_path: Path,
) -> None:
    text = with_places(SCRIPT, PATH=f"{tmp_path}:/usr/bin:/bin", config=tmp_path / "config")
    script = write_program(tmp_path / "script", text)
    write_program(tmp_path / "semodule", f'cp "$4" {tmp_path}; exit 1')
    assert run(script, "add") == SILENT
    assert not (tmp_path / "trialboot.cil").exists()
    write(tmp_path, "config", "SELINUX=enforcing\n")
    code, _, complaint = run(script, "add")
    assert (code, "has no labels" in complaint) == (0, True)
    assert (tmp_path / "trialboot.cil").read_text() == run(script, "show")[1]
    assert run(script, "remove") == SILENT
