"""Declares the records on disk, in one module for each subject: a process imports only its own.

Only a record whose type belongs to a feature is declared in that feature, because trusted code
imports none. How a record is written and read is in `host.records`. A file that cannot be read is
never deleted: it is renamed, with the time in its new name.
"""
