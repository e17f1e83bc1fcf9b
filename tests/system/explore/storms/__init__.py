"""Log storms, used-up quotas and full disks: a storm must hurt only its own log."""
