"""What the kubelet, kured and kubectl have on this machine."""
