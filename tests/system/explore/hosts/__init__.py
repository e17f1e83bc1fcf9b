"""Hosts that come and go: a synced line is in the cluster, or the cluster names its host."""
