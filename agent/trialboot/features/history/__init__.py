"""The history of past boots: `trialboot history`, and the page of `trialboot report`."""
