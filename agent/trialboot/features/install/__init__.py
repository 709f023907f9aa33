"""`trialboot install`: sets up a host that has the wheel instead of a package."""
