"""A virtual machine with kubelet, containerd and kube-proxy, as a node of the real cluster."""
