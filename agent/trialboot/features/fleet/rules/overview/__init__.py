"""Where all nodes stand in a rollout, for the kubectl plugin."""
