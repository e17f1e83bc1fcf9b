image:
  # Required: where your nodes pull the image of packaging/container/Containerfile.
  repository: ""
  tag: ""  # default: the version of the chart
  pullSecrets: []  # for example [{name: registry}]

# Also render the release's namespace, with the Pod Security level that the nodes' pods need. Use it
# with `helm template`; Helm itself needs the namespace before it installs anything.
createNamespace: false

# To install only the driver, give the masters of an existing closed cluster: "m1:9400,m2:9400".
externalMasters: ""

# An empty storageClassName selects the default class, which must not be one of AppendFS.
# An upgrade cannot change the servers' storage or storageClassName: expand their claims instead.
master:
  replicas: 3  # or 5; remove masters with `appendfs admin masters rm` before you lower this
  archiveSecret: ""  # a Secret with the key archive.conf: see docs/operations/archive.md
  storage: 10Gi
  storageClassName: ""
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  resources:
    requests: {cpu: 500m, memory: 512Mi}

chunkserver:
  replicas: 3  # drain and forget a server before you lower this
  storage: 100Gi
  storageClassName: ""
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  resources:
    requests: {cpu: "1", memory: 1Gi}

# Admit only pods of this namespace, and of namespaces labelled appendfs/clients=yes, to the servers.
networkPolicy: true

# Create the ResourceQuota without which some clusters refuse pods of the system priority classes.
priorityQuota: true

csi:
  enabled: true
  directory: /volumes  # the parent of new volumes in AppendFS
  kubeletDirectory: /var/lib/kubelet
  controller:
    storage: 1Gi  # for the controller's identity, which needs a few kilobytes
    storageClassName: ""
    nodeSelector: {kubernetes.io/os: linux}
    tolerations: []
    priorityClassName: system-cluster-critical
  # Both DaemonSets. A pod can use a volume only on a node that runs them.
  node:
    nodeSelector: {kubernetes.io/os: linux}
    tolerations: [{operator: Exists}]
    priorityClassName: system-node-critical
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

# One mount on every node, for pods with a hostPath volume: see docs/containers.md. The first four
# values reach the token for new nodes when the masters' pods are replaced.
nodeMount:
  enabled: false
  directory: /nodes
  rights: append  # or read, or write, with which pods can delete logs
  # With none, each node has a subdirectory, and pods keep their own users. With "UID:GID", all nodes
  # share the directory, and all pods act as that user.
  owner: none
  nodeSelector: {}
  tolerations: [{operator: Exists}]
  priorityClassName: ""

# StorageClasses by name. appendfs-csi(8) lists the parameters and mount options. Kubernetes cannot
# change the parameters of a class: delete the class before the upgrade, which keeps its volumes.
storageClasses:
  appendfs:
    reclaimPolicy: Delete
    parameters: {}
    mountOptions: []
