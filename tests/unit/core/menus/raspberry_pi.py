"""A Raspberry Pi 4, and the config.txt that Ubuntu installs on it."""

PI4 = "Raspberry Pi 4 Model B Rev 1.4"
UBUNTU = """\
[all]
kernel=vmlinuz
cmdline=cmdline.txt
initramfs initrd.img followkernel

[pi4]
max_framebuffers=2

[all]
dtparam=audio=on
"""
