# A cluster, and a mount of it on every node: docs/containers.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: appendfs
resources:
  - namespace.yaml
  - master.yaml
  - chunkservers.yaml
  - network.yaml
  - mount.yaml
# The registry from which your nodes pull the image of packaging/container/Containerfile.
images:
  - name: appendfs
    newName: registry.example/appendfs
    newTag: "0.7.0"
