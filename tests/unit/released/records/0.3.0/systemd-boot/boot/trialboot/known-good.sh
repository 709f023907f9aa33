# Written by trialboot for the package managers' hook. No KERNEL: not for GRUB.
RELEASE=6.1.0-56-amd64
FINGERPRINT=f2858946c6b8b9a7284a0751ca124b7be6335031bc7b7f49ffa322050f03a0ae
