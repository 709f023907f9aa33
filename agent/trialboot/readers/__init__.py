"""Readers: one subject per file, with reading separate from parsing. They decide nothing."""
