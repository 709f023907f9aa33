"""What a node does not install, because it has failed elsewhere or the rollout is paused."""
