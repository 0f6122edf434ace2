# In the style of bitnami/kafka, with volumes at /bitnami/kafka, its user and start scripts, and an init script.
x-node: &node
  image: kbroker-cp:8.0.0
  user: "1001"
  entrypoint: /opt/bitnami/scripts/kafka/entrypoint.sh
  command: /run.sh
  environment:
    KAFKA_NODE_ID_COMMAND: hostname | tr -dc 0-9
    KAFKA_KRAFT_CLUSTER_ID: abcdefghijklmnopqrstuv
    KAFKA_CFG_PROCESS_ROLES: controller,broker
    KAFKA_CFG_CONTROLLER_QUORUM_VOTERS: 0@kafka:9093,1@kafka-1:9093,2@kafka-2:9093
    KAFKA_CFG_LISTENERS: PLAINTEXT://:9092,CONTROLLER://:9093
services:
  kafka:
    <<: *node
    hostname: kafka-0
    volumes: ["data-0:/bitnami/kafka", &script "./bitnami-init.sh:/docker-entrypoint-initdb.d/init.sh:ro"]
  kafka-1:
    <<: *node
    hostname: kafka-1
    volumes: ["data-1:/bitnami/kafka", *script]
  kafka-2:
    <<: *node
    hostname: kafka-2
    volumes: ["data-2:/bitnami/kafka", *script]
  init:
    image: kbroker-cp:8.0.0
    profiles: [init]
    depends_on: {kafka: &healthy {condition: service_healthy}, kafka-1: *healthy, kafka-2: *healthy}
    command: kafka-topics.sh --bootstrap-server kafka:9092 --create --topic orders --replication-factor 3
volumes:
  data-0:
  data-1:
  data-2:
