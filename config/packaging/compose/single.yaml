# One node with nightly backups, reachable from this machine only:
#
#   docker compose -f config/packaging/compose/single.yaml up --build
services:
  queen:
    image: queen
    build:
      context: ../../..
      dockerfile: config/packaging/Containerfile
    restart: unless-stopped
    read_only: true
    stop_grace_period: 1m
    ports: ["127.0.0.1:6632:6632"]
    environment:
      QUEEN_ALLOW_ANONYMOUS: "true" # the port is published only on loopback
      QUEEN_BACKUP_DIR: /var/lib/queen/backups
    volumes:
      - data:/var/lib/queen/raft
      - backups:/var/lib/queen/backups

volumes:
  data:
  backups:
