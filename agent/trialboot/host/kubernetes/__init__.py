"""What the kubelet and kubectl have on this machine."""
