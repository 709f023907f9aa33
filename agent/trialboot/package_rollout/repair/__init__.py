"""The commands that put the suspects of a failure back. trialboot only prints them."""
