#!/bin/bash
# render.sh DIRECTORY
#
# Writes the manifests of the kustomization into DIRECTORY. Their source is the Helm chart.
set -euo pipefail

directory=$1 chart=$(dirname "$0")/../helm/appendfs

# render FILE TEMPLATE...
render() {
  local file=$1 template only=()
  shift
  for template; do
    only+=(--show-only "templates/$template")
  done
  {
    echo '# Rendered from packaging/helm/appendfs by "./dev manifests". Do not edit.'
    helm template appendfs "$chart" --namespace appendfs "${only[@]}" \
      --set image.repository=appendfs,createNamespace=true,csi.enabled=false,nodeMount.enabled=true |
      sed '/^# Source: /d; /^$/d'
  } >"$directory/$file"
}

render master.yaml master.yaml tokens.yaml
for name in namespace chunkservers network mount; do
  render $name.yaml $name.yaml
done
