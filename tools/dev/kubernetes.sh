# Sourced by ./dev: tests of the Helm chart.

# Debian has no kube-apiserver or Helm, so they come from conda-forge. They are too large for CI.
verb_kubernetes() {
  local tools=$UNPACKED/kubernetes
  prepare
  if [ ! -x "$tools/bin/helm" ]; then
    command -v micromamba >/dev/null ||
      die "kubernetes: install micromamba, which fetches kube-apiserver, kubectl, etcd and Helm"
    note "installing kube-apiserver, kubectl, etcd and Helm into $tools"
    micromamba create -q -y -p "$tools" --override-channels -c conda-forge \
      kubernetes-server kubernetes-client kubernetes-helm etcd >&2 </dev/null
  fi
  # The other test runs do not collect these files, because their names do not start with test_.
  PATH=$tools/bin:$PATH pytest_system kubernetes-tests tests/system/chart "${1:-}" \
    -o 'python_files=check_*.py'
}
