"""Builds the files that the virtual machine of a rehearsal boots from."""
