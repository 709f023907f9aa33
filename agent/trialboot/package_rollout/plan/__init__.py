"""What apt and dnf would install, and whether that needs a reboot."""
