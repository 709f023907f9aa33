"""The decision logic: pure values and functions, without I/O, clock, log or other libraries."""
