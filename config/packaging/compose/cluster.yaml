# Three nodes on one machine, at 127.0.0.1:6632, 6633 and 6634. Create the token
# with which they authenticate each other first:
#
#   cd config/packaging/compose
#   mkdir -m 700 secrets && openssl rand -hex 32 >secrets/raft-token
#   chmod 644 secrets/raft-token
#   docker build -t queen -f ../Containerfile ../../..
#   docker compose -f cluster.yaml up
x-node: &node
  image: queen
  restart: unless-stopped
  read_only: true
  stop_grace_period: 1m
  secrets: [raft-token]
  environment:
    QUEEN_ALLOW_ANONYMOUS: "true" # the ports are published only on loopback
    QUEEN_RAFT_NODE_ID_FROM_HOSTNAME: "true"
    QUEEN_RAFT_LISTEN: 0.0.0.0:6700
    QUEEN_RAFT_PEERS: 1=queen-0:6700/queen-0:6632,2=queen-1:6700/queen-1:6632,3=queen-2:6700/queen-2:6632
    QUEEN_RAFT_TOKEN_FILE: /run/secrets/raft-token

services:
  queen-0:
    <<: *node
    hostname: queen-0
    ports: ["127.0.0.1:6632:6632"]
    volumes: ["data-0:/var/lib/queen/raft"]
  queen-1:
    <<: *node
    hostname: queen-1
    ports: ["127.0.0.1:6633:6632"]
    volumes: ["data-1:/var/lib/queen/raft"]
  queen-2:
    <<: *node
    hostname: queen-2
    ports: ["127.0.0.1:6634:6632"]
    volumes: ["data-2:/var/lib/queen/raft"]

volumes:
  data-0:
  data-1:
  data-2:

secrets:
  raft-token:
    file: secrets/raft-token
