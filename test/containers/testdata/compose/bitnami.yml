# In the style of bitnami/kafka, with the volume at /bitnami.
services:
  kafka:
    image: kbroker-cp:8.0.0
    hostname: kafka
    user: "${RUN_AS:-}"
    volumes: ["data:/bitnami"]
    environment:
      - KAFKA_CFG_NODE_ID=1
      - KAFKA_CFG_PROCESS_ROLES=controller,broker
      - KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=1@kafka:9093
      - KAFKA_CFG_LISTENERS=PLAINTEXT://:9092,CONTROLLER://:9093
      - KAFKA_CFG_ADVERTISED_LISTENERS=PLAINTEXT://:9092
      - KAFKA_CFG_NUM_PARTITIONS=3
      - KAFKA_LOG_DIRS # unset, except to put the data where earlier images did
    healthcheck:
      test: kafka-topics.sh --bootstrap-server localhost:9092 --list
      interval: 1s
  init:
    image: kbroker-cp:8.0.0
    profiles: [init]
    command: /opt/bitnami/kafka/bin/kafka-topics.sh --bootstrap-server kafka:9092 --create --topic orders
volumes:
  data:
