# Written by trialboot for /etc/grub.d/09_trialboot. COMMAND_LINE is quoted for GRUB.
RELEASE=6.1.0-56-amd64
FINGERPRINT=f7b471e80a52b0edceb43d8b787dc610a7083927a495041449621e475921e0c4
KERNEL=/boot/trialboot/f7b471e80a52b0edceb43d8b787dc610a7083927a495041449621e475921e0c4/vmlinuz
INITRDS='/boot/trialboot/f7b471e80a52b0edceb43d8b787dc610a7083927a495041449621e475921e0c4/initrd.img /boot/trialboot/f7b471e80a52b0edceb43d8b787dc610a7083927a495041449621e475921e0c4/firmware.cpio'
COMMAND_LINE='root=UUID=x ro quiet panic=10 trialboot.boot=f7b471e80a52b0edceb43d8b787dc610a7083927a495041449621e475921e0c4 trialboot.firmware=/usr/lib/trialboot/kept/f7b471e80a52b0edceb43d8b787dc610a7083927a495041449621e475921e0c4/firmware'
CARRIER=own-block:/boot/plain
CARRIER_UUID=0b7a4f6e-1111-4222-8333-944455556666
