# Two brokers that only ZooKeeper would bring together, until the variables of the shell give them a quorum.
services:
  kafka:
    image: kbroker-cp:8.0.0
    volumes: ["data-1:/var/lib/kafka/data"]
    environment: &settings
      KAFKA_BROKER_ID: 1
      KAFKA_ZOOKEEPER_CONNECT: zookeeper:2181
      KAFKA_LISTENERS: PLAINTEXT://:9092${CONTROLLER:-}
      KAFKA_CONTROLLER_QUORUM_VOTERS:
  kafka-2:
    image: kbroker-cp:8.0.0
    volumes: ["data-2:/var/lib/kafka/data"]
    environment:
      <<: *settings
      KAFKA_BROKER_ID: 2
volumes:
  data-1:
  data-2:
