# Written by trialboot for /etc/grub.d/09_trialboot. COMMAND_LINE is quoted for GRUB.
RELEASE=6.12.122+deb12-cloud-amd64
FINGERPRINT=4bd052d3b13b8c0f0270d899d43c2389fc45d594cb4f749aa92ff3512bfaca26
KERNEL=/boot/trialboot/4bd052d3b13b8c0f0270d899d43c2389fc45d594cb4f749aa92ff3512bfaca26/vmlinuz
INITRDS='/boot/trialboot/4bd052d3b13b8c0f0270d899d43c2389fc45d594cb4f749aa92ff3512bfaca26/initrd.img /boot/trialboot/4bd052d3b13b8c0f0270d899d43c2389fc45d594cb4f749aa92ff3512bfaca26/firmware.cpio'
COMMAND_LINE='root=UUID=5f7a1b00-0000-4000-8000-747269616c62 ro console=tty0 console=ttyS0,115200 net.ifnames=0 mitigations=off norandmaps panic=5 trialboot.boot=4bd052d3b13b8c0f0270d899d43c2389fc45d594cb4f749aa92ff3512bfaca26 trialboot.firmware=/usr/lib/trialboot/kept/4bd052d3b13b8c0f0270d899d43c2389fc45d594cb4f749aa92ff3512bfaca26/firmware trialboot.modules=/usr/lib/trialboot/kept/4bd052d3b13b8c0f0270d899d43c2389fc45d594cb4f749aa92ff3512bfaca26/modules/6.12.122+deb12-cloud-amd64'
