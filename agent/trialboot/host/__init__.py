"""All access to the machine: files, commands, the bus, the clock, system calls, C libraries."""
