"""Errors in the formats of containerd, CRI-O, runc and crun, with made-up names and paths."""

from typing import Final

_ID: Final = "0a1b" * 16
_TASK: Final = f"/run/containerd/io.containerd.runtime.v2.task/k8s.io/{_ID}"
_POD: Final = "/var/lib/kubelet/pods/0a1b2c3d-1111-2222-3333-0a1b2c3d4e5f"
_SUBPATH: Final = f"{_POD}/volume-subpaths/settings/shop/0"
_CREATE: Final = "failed to create containerd container: "
_SHIM: Final = "failed to create containerd task: failed to create shim task: "
_OCI: Final = f"{_SHIM}OCI runtime create failed: "
_RUNC: Final = f"{_OCI}runc create failed: unable to start container process: "
_INIT: Final = f"{_RUNC}error during container init: "
_NO_LOG: Final = (
    f"{_OCI}unable to retrieve OCI runtime error "
    f"(open {_TASK}/log.json: no such file or directory): "
)
_CRI_O: Final = "container create failed: "
_NOT_IN_PATH: Final = "executable file not found in $PATH"
_NO_FILE: Final = "no such file or directory"
_ROOTFS: Final = f"{_TASK}/rootfs"
_ACCOUNT: Final = "/var/run/secrets/kubernetes.io/serviceaccount"
_MOUNTS_TOKEN: Final = (
    f'{_INIT}error mounting "{_POD}/volumes/kubernetes.io~projected/kube-api-access-x7k2p" '
    f'to rootfs at "{_ACCOUNT}": make mountpoint "{_ACCOUNT}": '
)
_HOOK: Final = f"{_INIT}error running hook #0: exit status 1, stdout: , stderr: "

NAMED_FAULTS_OF_NODE: Final = {
    "apparmor_parser": f'{_CREATE}exec: "apparmor_parser": {_NOT_IN_PATH}',
    "apparmor_parser, alone": f'exec: "apparmor_parser": {_NOT_IN_PATH}',
    "apparmor_parser's version": (
        f'{_CREATE}get apparmor_parser version: exec: "apparmor_parser": {_NOT_IN_PATH}'
    ),
    "shim": (
        "failed to create containerd task: failed to start shim: failed to resolve runtime path: "
        'runtime "io.containerd.runc.v2" binary not installed "containerd-shim-runc-v2": '
        "file does not exist: unknown"
    ),
    "runc": f'{_NO_LOG}exec: "runc": {_NOT_IN_PATH}: unknown',
    "runc, containerd 2": f'{_NO_LOG}exec: "runc": {_NOT_IN_PATH}',
    "runc of another architecture": f"{_NO_LOG}fork/exec /usr/sbin/runc: exec format error",
    "nvidia's runtime": f"{_NO_LOG}fork/exec /usr/bin/nvidia-container-runtime: {_NO_FILE}",
    "a hook's file": f"{_INIT}error running prestart hook #0: fork/exec /usr/bin/x: {_NO_FILE}",
    "conmon": f"fork/exec /usr/libexec/crio/conmon: {_NO_FILE}",
    "seccomp": f"{_RUNC}error loading seccomp filter into kernel: errno 524: unknown",
    "nvidia's driver": (
        f"{_HOOK}nvidia-container-cli: initialization error: nvml error: "
        "driver/library version mismatch: unknown"
    ),
    "the token": f"{_MOUNTS_TOKEN}openat2 {_ROOTFS}/var/run: not a directory: unknown",
    "the kubelet's moved folder": (
        'failed to generate spec: failed to mkdir "/data/k0s/kubelet/pods/'
        '0a1b2c3d-1111-2222-3333-0a1b2c3d4e5f/etc-hosts": file exists'
    ),
}
"""Those that count even in a pod whose template is new on the node."""
FAULTS_OF_NODE: Final = NAMED_FAULTS_OF_NODE | {
    "a snapshotter's helper": f'{_CREATE}failed to mount: exec: "mount.fuse3": {_NOT_IN_PATH}',
    "nvidia's hook": f'{_OCI}exec: "nvidia-container-runtime-hook": {_NOT_IN_PATH}: unknown',
    "a hook's helper": (
        f"{_INIT}error running hook #0: error running hook: exit status 1, stdout: , "
        f'stderr: exec: "nvidia-container-cli": {_NOT_IN_PATH}: unknown'
    ),
    "a hook's mount": (
        f"{_INIT}error running hook #0: error running hook: exit status 1, stdout: , "
        "stderr: nvidia-container-cli: mount error: /usr/lib/x: not a directory: unknown"
    ),
    "a hook's long complaint": (
        f"{_INIT}error running hook #0: exit status 1, stdout: , stderr: nvidia-container-cli: "
        f"mount error: file creation failed: {_TASK}/rootfs/usr/bin/x: read-only file system"
    ),
    "a hook, crun": f"{_CRI_O}error executing hook `/usr/bin/nvidia-cdi-hook` (exit code: 1)",
    "/proc": f'{_INIT}error mounting "proc" to rootfs at "/proc": permission denied: unknown',
    "cgroups": (
        f'{_INIT}error mounting "cgroup" to rootfs at "/sys/fs/cgroup": '
        f"mkdir {_TASK}/rootfs/sys/fs/cgroup/cpu: read-only file system: unknown"
    ),
    "/dev, crun": f"{_CRI_O}mount `devpts` to `dev/pts`: Not a directory",
    "any volume": (
        f'{_INIT}error mounting "{_SUBPATH}" to rootfs at "/etc/shop.conf": '
        "mount through procfd: operation not permitted: unknown"
    ),
    "the snapshotter": f"{_SHIM}failed to mount rootfs component: {_NO_FILE}: unknown",
    "a read-only disk": f"{_CREATE}mkdir /var/lib/containerd/tmpmounts/x: read-only file system",
    "the kubelet's disk": 'failed to generate spec: failed to mkdir "/var/lib/kubelet/x": full',
    "the runtime's sysctl": (
        f"{_INIT}open /proc/sys/net/ipv4/ip_unprivileged_port_start: {_NO_FILE}: unknown"
    ),
    "all sysctls": f"{_INIT}write /proc/sys/net/core/somaxconn: permission denied: unknown",
    "an rlimit": f"{_INIT}error setting rlimit type 7: operation not permitted: unknown",
    "a lost controller": f"{_INIT}openat2 /sys/fs/cgroup/kubepods/x/cpu.max: {_NO_FILE}: unknown",
    "any user": f"{_INIT}unable to setup user: setgroups: operation not permitted: unknown",
    "the new root, crun": f"{_CRI_O}chdir to newroot: Permission denied",
    "words of a later release": f"{_OCI}the frobnicator has left the building",
}
MISSING_IN_IMAGE: Final = {
    "runc 1.0": (
        f"{_OCI}container_linux.go:380: starting container process caused: "
        f'exec: "serve": {_NOT_IN_PATH}: unknown'
    ),
    "runc, quoted": f'{_OCI}starting container process caused "exec: \\"sh\\": {_NOT_IN_PATH}"',
    "runc 1.1": f'{_RUNC}exec: "serve": {_NOT_IN_PATH}: unknown',
    "runc 1.2, a path": f'{_INIT}exec: "/app/serve": stat /app/serve: {_NO_FILE}',
    "not executable": f'{_INIT}exec: "/app/pre-hook.sh": permission denied',
    "a line of shell": f'{_RUNC}exec: "{"serve --now; " * 20}": {_NOT_IN_PATH}: unknown',
    "CRI-O and runc": (
        f'{_CRI_O}time="2026-01-01T06:00:00Z" level=error msg="runc create failed: '
        f'unable to start container process: exec: \\"serve\\": {_NOT_IN_PATH}"'
    ),
    "crun": f"{_CRI_O}executable file `serve` not found in $PATH: No such file or directory",
}
WRONG_CONTENT: Final = MISSING_IN_IMAGE | {
    "subPath, runc 1.1": (
        f'{_INIT}error mounting "{_SUBPATH}" to rootfs at "/etc/shop.conf": mount '
        f"{_SUBPATH}:/etc/shop.conf (via /proc/self/fd/6), flags: 0x5001: not a directory: unknown"
    ),
    "subPath, runc 1.2": (
        f'{_INIT}error mounting "{_SUBPATH}" to rootfs at "/etc/shop.conf": mount src={_SUBPATH}, '
        "dst=/etc/shop.conf, dstFd=/proc/thread-self/fd/8, flags=0x5000: not a directory"
    ),
    "subPath, gone": f'{_INIT}error mounting "{_SUBPATH}" to rootfs at "/x": {_NO_FILE}: unknown',
    "subPath, crun": f"{_CRI_O}mount `{_SUBPATH}` to `etc/shop.conf`: Not a directory",
    "user": f"{_CREATE}mount callback failed on /tmp/containerd-mount1: no users found",
    "user, runc": f"{_RUNC}unable to find user shop: no matching entries in passwd file",
    "architecture": f"{_RUNC}exec /app/serve: exec format error: unknown",
    "architecture, crun": f"{_CRI_O}exec container process `/serve`: Exec format error",
    "not executable, crun": f"{_CRI_O}open executable: Permission denied",
    "a folder, crun": f"{_OCI}the path `/srv` is not a regular file: Operation not permitted",
    "a binary Secret": "grpc: error while marshaling: string field contains invalid UTF-8",
    "a zero byte": f'{_INIT}invalid environment variable "SALT": contains nul byte (\\x00)',
}
"""What a new image, Secret or ConfigMap can bring to a template that has worked."""
MISTAKES_IN_POD: Final = {
    "a folder below a file": f"{_INIT}mkdir {_TASK}/rootfs/bin/sh/x: not a directory: unknown",
    "a mount in a ConfigMap": (
        f'{_INIT}error mounting "{_POD}/volumes/kubernetes.io~secret/key" to rootfs at '
        f'"/device/key": mkdir {_TASK}/rootfs/device/key: read-only file system: unknown'
    ),
    "hostPath": 'failed to generate spec: failed to mkdir "/usr/x": read-only file system',
    "directory": f'{_INIT}chdir to cwd ("/home/x") set in config.json failed: permission denied',
    "directory, crun": f"{_CRI_O}chdir to `/work`: No such file or directory",
    "no command": "failed to generate spec: no command specified",
    "sysctl": f"{_INIT}write /proc/sys/net/ipv4/ip_local_port_range: invalid argument: unknown",
    "sysctl of the host": f'{_OCI}sysctl "vm.swappiness" is not in a separate kernel namespace',
    "memory": f"{_RUNC}container init was OOM-killed (memory limit too low?): unknown",
    "memory, crun": f"{_CRI_O}OOM: the memory limit could be too low",
    "CPU": f"{_INIT}write /sys/fs/cgroup/kubepods/{_ID}/cpu.max: invalid argument: unknown",
    "directory in a ConfigMap": f"{_INIT}mkdir /settings/tmp: read-only file system",
    "relative directory": f"{_OCI}runc create failed: Cwd must be an absolute path",
    "a volume at the root": f'{_INIT}mountpoint "{_ROOTFS}" is on the top of rootfs "{_ROOTFS}"',
    "a volume below /proc": f'{_INIT}make mountpoint "/proc/x": {_NO_FILE}',
    "a Secret over the token": (
        f"{_MOUNTS_TOKEN}mkdirat {_ROOTFS}/run/secrets/kubernetes.io: read-only file system"
    ),
    "a newer CUDA": f"{_HOOK}nvidia-container-cli: requirement error: unsatisfied condition",
}
"""What only a change of the template can bring."""
