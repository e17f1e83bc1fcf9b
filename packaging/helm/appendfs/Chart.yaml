apiVersion: v2
name: appendfs
description: A replicated filesystem for append-only logs, and its CSI driver
# Also the default image tag. Helm needs a literal here; tests/system/csi/test_volumes.py fails if
# it differs from the version of the programs.
version: 0.7.0
kubeVersion: ">=1.25.0-0"
