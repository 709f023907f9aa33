"""Stores records on disk, in one module for each subject: a process imports only what it uses.

How a record is written and read is in `host.records`. A file that cannot be read is never deleted:
it is renamed, with the time in its new name.
"""
