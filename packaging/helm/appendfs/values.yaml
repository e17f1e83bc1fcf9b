image:
  # Required: where your nodes pull the image of packaging/container/Containerfile.
  repository: ""
  tag: ""  # default: the version of the chart
  pullSecrets: []  # for example [{name: registry}]

# To install only the driver, give the masters of an existing closed cluster: "m1:9400,m2:9400".
externalMasters: ""

# An empty storageClassName selects the default class, which must not be one of AppendFS.
master:
  archiveSecret: ""  # a Secret with the key archive.conf: see docs/operations/archive.md
  storage: 10Gi
  storageClassName: ""
  nodeSelector: {}
  resources:
    requests: {cpu: 500m, memory: 512Mi}

chunkserver:
  replicas: 3  # drain and forget a server before you lower this
  storage: 100Gi
  storageClassName: ""
  nodeSelector: {}
  resources:
    requests: {cpu: "1", memory: 1Gi}

# Admit only pods of this namespace, and of namespaces labelled appendfs/clients=yes, to the servers.
networkPolicy: true

csi:
  enabled: true
  directory: /volumes  # the parent of new volumes in AppendFS
  kubeletDirectory: /var/lib/kubelet
  # The volume for the controller's identity. It needs a few kilobytes.
  controller:
    storage: 1Gi
    storageClassName: ""
  # The mounts have no memory limit, because reaching it would kill all mounts of the node.
  mounts:
    requests: {cpu: 100m, memory: 256Mi}
  # Required: the repository with the images of the Kubernetes CSI sidecars, or your mirror of it.
  sidecarRepository: ""
  sidecars:
    provisioner: csi-provisioner:v5.1.0
    attacher: csi-attacher:v4.7.0
    resizer: csi-resizer:v1.12.0
    registrar: csi-node-driver-registrar:v2.12.0

# StorageClasses by name. appendfs-csi(8) lists the parameters and mount options.
storageClasses:
  appendfs:
    reclaimPolicy: Delete
    parameters: {}
    mountOptions: []
