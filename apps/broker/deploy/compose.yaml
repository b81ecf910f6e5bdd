# One node without authentication. Clients on this machine use 127.0.0.1:9092, and other services use kafka:19092.
name: trunkline
services:
  kafka:
    image: trunkline-broker
    build:
      context: ../../..
      dockerfile: apps/broker/Dockerfile
    restart: unless-stopped
    stop_grace_period: 1m
    read_only: true
    cap_drop: [ALL]
    ulimits:
      nofile: 100000
    ports:
      - 127.0.0.1:9092:9092
      - 127.0.0.1:9644:9644
    volumes:
      - data:/var/lib/kafka/data
    environment:
      KAFKA_LISTENERS: INTERNAL://:19092,HOST://:9092
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://kafka:19092,HOST://127.0.0.1:9092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:PLAINTEXT,HOST:PLAINTEXT
volumes:
  data:
