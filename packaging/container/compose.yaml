# A cluster on one machine, and a client that mounts it. It uses the Containerfile's image.
# docs/containers.md has the commands.
#
# All servers share one machine and disk, so use this only for trials. The cluster is closed: the
# first master leaves join tokens for the other services in the volume `tokens`.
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

x-joining-master: &joining-master
  <<: *server
  command:
    - sh
    - -ec
    - |
      until [ -e /var/lib/appendfs-tokens/ready ]; do sleep 1; done
      export APPENDFS_JOIN=/var/lib/appendfs-tokens/master
      [ -e /var/lib/appendfs-tokens/master ] || APPENDFS_JOIN=master1:9400,master2:9400,master3:9400
      exec appendfs-master --data-dir=/var/lib/appendfs/master --listen=:9400

x-chunkserver: &chunkserver
  <<: *server
  command:
    - sh
    - -ec
    - |
      until [ -e /var/lib/appendfs-tokens/ready ]; do sleep 1; done
      exec appendfs-chunkserver --data-dir=/var/lib/appendfs/chunkserver --listen=:9410 \
        --master=master1:9400,master2:9400,master3:9400 --join=/var/lib/appendfs-tokens/server

services:
  # This master creates the cluster, and invites the others. An existing cluster gets no tokens,
  # because it may be open. The file `new` outlives an interrupted first start.
  master1:
    <<: *server
    hostname: master1
    command:
      - sh
      - -ec
      - |
        cd /var/lib/appendfs-tokens
        [ -e /var/lib/appendfs/master ] || [ -e ready ] || touch new
        while [ -e new ]; do
          appendfs admin --local invite master --for 7d --uses 2 > master &&
            appendfs admin --local invite server --for 7d --uses 3 > server &&
            appendfs admin --local invite mount --for 7d > mount &&
            appendfs admin --local invite operator --for 7d > operator &&
            rm new || sleep 1
        done && touch ready &
        exec appendfs-master --data-dir=/var/lib/appendfs/master --listen=:9400 \
          --advertise=master1:9400
    volumes: ["master1:/var/lib/appendfs", "tokens:/var/lib/appendfs-tokens"]
    ports: ["127.0.0.1:9401:9401"]

  master2:
    <<: *joining-master
    hostname: master2
    environment: {APPENDFS_ADVERTISE: "master2:9400"}
    volumes: ["master2:/var/lib/appendfs", "tokens:/var/lib/appendfs-tokens:ro"]
    ports: ["127.0.0.1:9402:9401"]

  master3:
    <<: *joining-master
    hostname: master3
    environment: {APPENDFS_ADVERTISE: "master3:9400"}
    volumes: ["master3:/var/lib/appendfs", "tokens:/var/lib/appendfs-tokens:ro"]
    ports: ["127.0.0.1:9403:9401"]

  chunkserver1:
    <<: *chunkserver
    hostname: chunkserver1
    environment: {APPENDFS_ADVERTISE: "chunkserver1:9410", APPENDFS_DOMAIN: host=chunkserver1}
    volumes: ["chunkserver1:/var/lib/appendfs", "tokens:/var/lib/appendfs-tokens:ro"]

  chunkserver2:
    <<: *chunkserver
    hostname: chunkserver2
    environment: {APPENDFS_ADVERTISE: "chunkserver2:9410", APPENDFS_DOMAIN: host=chunkserver2}
    volumes: ["chunkserver2:/var/lib/appendfs", "tokens:/var/lib/appendfs-tokens:ro"]

  chunkserver3:
    <<: *chunkserver
    hostname: chunkserver3
    environment: {APPENDFS_ADVERTISE: "chunkserver3:9410", APPENDFS_DOMAIN: host=chunkserver3}
    volumes: ["chunkserver3:/var/lib/appendfs", "tokens:/var/lib/appendfs-tokens:ro"]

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
    # Without these identities, a new container could not connect.
    volumes: ["mount-identity:/etc/appendfs/identities", "operator-identity:/root/.config",
              "tokens:/var/lib/appendfs-tokens"]
    devices: [/dev/fuse]
    cap_add: [SYS_ADMIN, SYS_PTRACE]
    security_opt: ["apparmor:unconfined"]
    environment: {APPENDFS_MASTER: "master1:9400,master2:9400,master3:9400"}
    command:
      - sh
      - -ec
      - |
        cd /var/lib/appendfs-tokens
        until [ -e ready ]; do sleep 1; done
        if [ -e mount ]; then appendfs join < mount; rm mount; fi
        if [ -e operator ]; then appendfs join --name operator < operator; rm operator; fi
        exec mount.appendfs --foreground -o connect_timeout=1m \
          master1:9400,master2:9400,master3:9400 /mnt/logs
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
  tokens:
