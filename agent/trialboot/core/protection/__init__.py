"""Which failures of a trial a host undoes by itself."""
