"""The load test: loads the CNI's eBPF programs into a new kernel, before the kubelet starts."""
