# Three nodes without authentication. Clients on this machine use 127.0.0.1:19092, 127.0.0.1:29092 and 127.0.0.1:39092,
# and other services use kafka-1:9092, kafka-2:9092 and kafka-3:9092.
name: trunkline-cluster

x-node: &node
  image: trunkline-broker
  pull_policy: never
  restart: unless-stopped
  stop_grace_period: 1m
  read_only: true
  cap_drop: [ALL]
  ulimits:
    nofile: 100000

x-settings: &settings
  CLUSTER_ID: trunkline-compose
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kafka-1:9093,2@kafka-2:9093,3@kafka-3:9093
  KAFKA_LISTENERS: INTERNAL://:9092,CONTROLLER://:9093,HOST://:9094
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT,HOST:PLAINTEXT
  KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_DEFAULT_REPLICATION_FACTOR: 3
  KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 3
  KAFKA_MIN_INSYNC_REPLICAS: 2

services:
  kafka-1:
    <<: *node
    hostname: kafka-1
    ports:
      - 127.0.0.1:19092:9094
      - 127.0.0.1:19644:9644
    volumes:
      - data-1:/var/lib/kafka/data
    environment:
      <<: *settings
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://kafka-1:9092,HOST://127.0.0.1:19092

  kafka-2:
    <<: *node
    hostname: kafka-2
    ports:
      - 127.0.0.1:29092:9094
      - 127.0.0.1:29644:9644
    volumes:
      - data-2:/var/lib/kafka/data
    environment:
      <<: *settings
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://kafka-2:9092,HOST://127.0.0.1:29092

  kafka-3:
    <<: *node
    hostname: kafka-3
    ports:
      - 127.0.0.1:39092:9094
      - 127.0.0.1:39644:9644
    volumes:
      - data-3:/var/lib/kafka/data
    environment:
      <<: *settings
      KAFKA_NODE_ID: 3
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://kafka-3:9092,HOST://127.0.0.1:39092

volumes:
  data-1:
  data-2:
  data-3:
