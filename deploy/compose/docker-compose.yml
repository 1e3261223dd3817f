# Three nodes on one machine, from this repository's own image: `make image` builds it, nothing is pulled.
#
#   docker-compose -f deploy/compose/docker-compose.yml up -d
#
# Clients on this machine bootstrap from any of 127.0.0.1:19092, 127.0.0.1:29092 and 127.0.0.1:39092, and
# are told those same addresses. Between each other the nodes use the compose network.
#
# A node stops when the cluster can do without it, so `docker-compose restart` takes one after the other.
# For the same reason a stop of all takes 90 s; `docker-compose down -t 1` kills them, which loses nothing.
# While a node restarts, Docker's proxy can make franz-go fail records: docs/start/docker.md says what to set.
version: "3.7"

x-node: &node
  image: ${CHRONIK_IMAGE:-chronik:dev}
  command: ["serve"] # without the image's --data-dir and its defaults for a single node
  restart: unless-stopped
  stop_grace_period: 130s
  networks: [cluster]
  healthcheck:
    test: ["CMD", "/chronik", "health", "--settled", "--http", "http://127.0.0.1:6092"]
    interval: 2s
    timeout: 2s
    retries: 15
    start_period: 30s

x-environment: &environment
  CHRONIK_DATA_DIR: /data
  CHRONIK_KAFKA_LISTEN: 0.0.0.0:9092
  CHRONIK_PEER_LISTEN: 0.0.0.0:9093
  CHRONIK_GOSSIP_LISTEN: 0.0.0.0:7946
  CHRONIK_HTTP_LISTEN: 0.0.0.0:6092
  CHRONIK_JOIN: node1:7946,node2:7946,node3:7946
  CHRONIK_BOOTSTRAP_EXPECT: "3"
  CHRONIK_WATCHDOG: 1s
  CHRONIK_STOP_WAIT: 2m
  CHRONIK_SET: default.replication.factor=3
  # Encrypts discovery on the compose network. Anything beyond this machine needs a key of its own:
  # head -c 32 /dev/urandom | base64
  CHRONIK_GOSSIP_KEY: ${CHRONIK_GOSSIP_KEY:-Y2hyb25pay1jb21wb3NlLWV4YW1wbGUta2V5LTMyYnk=}

services:
  node1:
    <<: *node
    hostname: node1
    environment:
      <<: *environment
      CHRONIK_NODE_ID: "1"
      CHRONIK_RACK: rack-1
      CHRONIK_KAFKA_ADVERTISE: 127.0.0.1:19092
      CHRONIK_PEER_ADVERTISE: node1:9093
      CHRONIK_GOSSIP_ADVERTISE: node1:7946
    ports: ["127.0.0.1:19092:9092", "127.0.0.1:16092:6092"]
    volumes: ["node1:/data"]
  node2:
    <<: *node
    hostname: node2
    environment:
      <<: *environment
      CHRONIK_NODE_ID: "2"
      CHRONIK_RACK: rack-2
      CHRONIK_KAFKA_ADVERTISE: 127.0.0.1:29092
      CHRONIK_PEER_ADVERTISE: node2:9093
      CHRONIK_GOSSIP_ADVERTISE: node2:7946
    ports: ["127.0.0.1:29092:9092", "127.0.0.1:26092:6092"]
    volumes: ["node2:/data"]
  node3:
    <<: *node
    hostname: node3
    environment:
      <<: *environment
      CHRONIK_NODE_ID: "3"
      CHRONIK_RACK: rack-3
      CHRONIK_KAFKA_ADVERTISE: 127.0.0.1:39092
      CHRONIK_PEER_ADVERTISE: node3:9093
      CHRONIK_GOSSIP_ADVERTISE: node3:7946
    ports: ["127.0.0.1:39092:9092", "127.0.0.1:36092:6092"]
    volumes: ["node3:/data"]

networks:
  cluster: {}

volumes:
  node1: {}
  node2: {}
  node3: {}
