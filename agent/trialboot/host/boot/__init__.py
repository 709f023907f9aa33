"""What starts or ends a boot: disks' first sectors, EFI variables, kexec and PID 1."""
