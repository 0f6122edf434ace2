# In the style of confluentinc/cp-kafka: no log.dirs, an edited start script, and a variable with dashes in its name.
services:
  kafka:
    image: kbroker-cp:8.0.0
    volumes: ["data:/var/lib/kafka/data"]
    command:
      - sh
      - -ec
      - |
        sed -i '/KAFKA_ZOOKEEPER_CONNECT/d' /etc/confluent/docker/configure
        echo 'echo num.partitions=3 >> /etc/kafka/kafka.properties' >> /etc/confluent/docker/configure
        echo 'dub ensure KAFKA_LISTENER_NAME_SECURE_SCRAM-SHA-512_SASL_JAAS_CONFIG' >> /etc/confluent/docker/ensure
        exec /etc/confluent/docker/run
    environment:
      CLUSTER_ID: AAAAAAAAQACAAAAAAAAAAA
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@localhost:29093
      KAFKA_LISTENERS: PLAINTEXT://0.0.0.0:9092,CONTROLLER://0.0.0.0:29093
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka:9092
      KAFKA_LISTENER_NAME_SECURE_SCRAM-SHA-512_SASL_JAAS_CONFIG: org.apache.kafka.common.security.scram.ScramLoginModule required;
    healthcheck:
      test: nc -z localhost 9092 && /usr/bin/kafka-broker-api-versions --bootstrap-server localhost:9092
      interval: 1s
  init:
    image: kbroker-cp:8.0.0
    profiles: [init]
    command: bash -c 'cub kafka-ready -b kafka:9092 1 120 && kafka-topics --bootstrap-server kafka:9092 --create --topic orders'
volumes:
  data:
