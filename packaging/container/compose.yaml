# A cluster on one machine, and a client that mounts it. It uses the Containerfile's image.
# docs/containers.md has the commands.
#
# The web console is at http://localhost:9401/, or at 9402 or 9403 if another master is the leader.
# All servers share one machine and disk, so use this only for trials. The cluster is open: any host
# on the containers' network has full access.
#
# Identities and sessions are named after their host, which would default to the container's id.
name: appendfs

x-server: &server
  image: appendfs
  pull_policy: never
  user: appendfs
  init: true
  restart: unless-stopped
  stop_grace_period: 2m  # time to write buffered data to disk

services:
  # This master creates the cluster, and the others join it.
  master1:
    <<: *server
    hostname: master1
    command: [appendfs-master, --data-dir=/var/lib/appendfs/master, "--listen=:9400",
              --advertise=master1:9400]
    volumes: ["master1:/var/lib/appendfs"]
    ports: ["127.0.0.1:9401:9401"]

  master2:
    <<: *server
    hostname: master2
    command: [appendfs-master, --data-dir=/var/lib/appendfs/master, "--listen=:9400",
              --advertise=master2:9400,
              "--join=master1:9400,master2:9400,master3:9400"]
    volumes: ["master2:/var/lib/appendfs"]
    ports: ["127.0.0.1:9402:9401"]

  master3:
    <<: *server
    hostname: master3
    command: [appendfs-master, --data-dir=/var/lib/appendfs/master, "--listen=:9400",
              --advertise=master3:9400,
              "--join=master1:9400,master2:9400,master3:9400"]
    volumes: ["master3:/var/lib/appendfs"]
    ports: ["127.0.0.1:9403:9401"]

  chunkserver1:
    <<: *server
    hostname: chunkserver1
    command: [appendfs-chunkserver, --data-dir=/var/lib/appendfs/chunkserver,
              "--listen=:9410", --advertise=chunkserver1:9410, --domain=host=chunkserver1,
              "--master=master1:9400,master2:9400,master3:9400"]
    volumes: ["chunkserver1:/var/lib/appendfs"]

  chunkserver2:
    <<: *server
    hostname: chunkserver2
    command: [appendfs-chunkserver, --data-dir=/var/lib/appendfs/chunkserver,
              "--listen=:9410", --advertise=chunkserver2:9410, --domain=host=chunkserver2,
              "--master=master1:9400,master2:9400,master3:9400"]
    volumes: ["chunkserver2:/var/lib/appendfs"]

  chunkserver3:
    <<: *server
    hostname: chunkserver3
    command: [appendfs-chunkserver, --data-dir=/var/lib/appendfs/chunkserver,
              "--listen=:9410", --advertise=chunkserver3:9410, --domain=host=chunkserver3,
              "--master=master1:9400,master2:9400,master3:9400"]
    volumes: ["chunkserver3:/var/lib/appendfs"]

  client:
    image: appendfs
    pull_policy: never
    init: true
    restart: unless-stopped
    stop_grace_period: 45s
    hostname: client
    # Otherwise a write before the mount is ready would succeed, and stay in the container.
    read_only: true
    # The last one replaces the image's volume, which each new container would leave behind.
    tmpfs: ["/run:mode=755", /tmp, /var/lib/appendfs]
    # Without these identities, a new container could not connect to a closed cluster.
    volumes: ["mount-identity:/etc/appendfs/identities", "operator-identity:/root/.config"]
    devices: [/dev/fuse]
    cap_add: [SYS_ADMIN]
    security_opt: ["apparmor:unconfined"]
    environment: {APPENDFS_MASTER: "master1:9400,master2:9400,master3:9400"}
    command: [mount.appendfs, --foreground, -o, connect_timeout=1m,
              "master1:9400,master2:9400,master3:9400", /mnt/logs]
    healthcheck:
      test: [CMD, mountpoint, -q, /mnt/logs]
      interval: 2s
      timeout: 10s
      start_period: 2m

volumes:
  master1:
  master2:
  master3:
  chunkserver1:
  chunkserver2:
  chunkserver3:
  mount-identity:
  operator-identity:
