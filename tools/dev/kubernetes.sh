# Sourced by ./dev: the Helm chart's tests, and the manifests that are rendered from it.

KUBERNETES_TOOLS=$UNPACKED/kubernetes

# Debian has no Kubernetes servers or Helm, so they come from conda-forge. They are too large for CI.
install_kubernetes() {
  [ ! -x "$KUBERNETES_TOOLS/bin/kubelet" ] || return 0
  command -v micromamba >/dev/null ||
    die "kubernetes: install micromamba, which fetches Kubernetes, etcd and Helm"
  note "installing Kubernetes, etcd and Helm into $KUBERNETES_TOOLS"
  micromamba create -q -y -p "$KUBERNETES_TOOLS" --override-channels -c conda-forge \
    kubernetes-server kubernetes-client kubernetes-node kubernetes-helm etcd >&2 </dev/null
}

verb_manifests() {
  install_kubernetes
  PATH=$KUBERNETES_TOOLS/bin:$PATH packaging/kubernetes/render.sh packaging/kubernetes
}

verb_kubernetes() {
  prepare
  install_kubernetes
  # The other test runs do not collect these files, because their names do not start with test_.
  PATH=$KUBERNETES_TOOLS/bin:$PATH pytest_system kubernetes-tests tests/system/chart "${1:-}" \
    -o 'python_files=check_*.py'
}
