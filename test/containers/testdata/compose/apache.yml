# In the style of apache/kafka: a dedicated controller, a mounted file, and volumes under /tmp.
services:
  controller:
    image: kbroker-cp:8.0.0
    volumes: ["metadata:/tmp/kraft-combined-logs"]
    environment:
      KAFKA_NODE_ID: 9
      KAFKA_PROCESS_ROLES: controller
      KAFKA_LISTENERS: CONTROLLER://:9093
      KAFKA_CONTROLLER_QUORUM_VOTERS: 9@controller:9093
      KAFKA_LOG_DIRS: /tmp/kraft-combined-logs
      KAFKA_NUM_PARTITIONS: 3
  kafka:
    image: kbroker-cp:8.0.0
    depends_on: [controller]
    volumes: ["data:/tmp/kafka-logs", "./apache.properties:/mnt/shared/config/server.properties:ro"]
    healthcheck:
      test: netstat -ltn | grep -q 9092 && /opt/kafka/bin/kafka-cluster.sh cluster-id --bootstrap-server localhost:9092
      interval: 1s
  init:
    image: kbroker-cp:8.0.0
    profiles: [init]
    depends_on: {kafka: {condition: service_healthy}}
    working_dir: /opt/kafka/bin
    command: ./kafka-topics.sh --bootstrap-server kafka:9092 --create --topic orders
volumes:
  data:
  metadata:
