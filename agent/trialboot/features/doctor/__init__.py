"""`trialboot doctor`: which failures this host survives, and the settings that improve that."""
