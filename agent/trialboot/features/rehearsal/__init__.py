"""The rehearsal: tests the next kernel in a small virtual machine, before any reboot."""
