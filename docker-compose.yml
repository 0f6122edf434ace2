# Three nodes, each a broker and a controller:
#
#   docker compose up --build
#
# From this machine they are localhost:9092, localhost:9192 and localhost:9292; from containers of the same network kbroker-1:19092
# and so on. Health and metrics: http://localhost:9644, :9744 and :9844. `docker compose down -v` removes the data too.
# `SCHEMA_REGISTRY=on docker compose up --build` adds the schema registry: http://localhost:8081, :8181 and :8281, or kbroker-1:8081.
# Nothing here asks for a login, so the ports are published on the loopback address only.

x-node: &node
  image: kbroker
  pull_policy: never
  restart: unless-stopped
  stop_grace_period: 30s

x-settings: &settings
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kbroker-1:9093,2@kbroker-2:9093,3@kbroker-3:9093
  KAFKA_LISTENERS: INTERNAL://:19092,EXTERNAL://:9092,CONTROLLER://:9093
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:PLAINTEXT,EXTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT
  KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_DEFAULT_REPLICATION_FACTOR: 3
  KAFKA_MIN_INSYNC_REPLICAS: 2
  KAFKA_HTTP_LISTENER: ":9644"
  KAFKA_HTTP_CONSOLE_ACCESS: read
  KAFKA_SCHEMA_REGISTRY_LISTENER: "${SCHEMA_REGISTRY:+:8081}"
  # For `docker compose exec kbroker-1 kbroker health`. The addresses of EXTERNAL are valid only on the host.
  KBROKER_BOOTSTRAP: localhost:19092

services:
  kbroker-1:
    <<: *node
    # The other nodes use this image. Parallel builds of one tag would collide.
    build:
      context: .
      dockerfile: internal/release/container/Dockerfile
    pull_policy: build
    ports: ["127.0.0.1:9092:9092", "127.0.0.1:9644:9644", "127.0.0.1:${SCHEMA_REGISTRY:+8081}:8081"]
    volumes: ["data-1:/var/lib/kafka/data"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://kbroker-1:19092,EXTERNAL://localhost:9092
  kbroker-2:
    <<: *node
    ports: ["127.0.0.1:9192:9092", "127.0.0.1:9744:9644", "127.0.0.1:${SCHEMA_REGISTRY:+8181}:8081"]
    volumes: ["data-2:/var/lib/kafka/data"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://kbroker-2:19092,EXTERNAL://localhost:9192
  kbroker-3:
    <<: *node
    ports: ["127.0.0.1:9292:9092", "127.0.0.1:9844:9644", "127.0.0.1:${SCHEMA_REGISTRY:+8281}:8081"]
    volumes: ["data-3:/var/lib/kafka/data"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 3
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://kbroker-3:19092,EXTERNAL://localhost:9292

volumes:
  data-1:
  data-2:
  data-3:
