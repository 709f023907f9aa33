"""The rules by which the daemon and the workers carry out a trial's decisions."""
