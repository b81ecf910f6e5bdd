"""Consumes with librdkafka's share consumer, as ShareWorker.java does but without renewal: BROKER TOPIC GROUP COUNT."""
import sys

from confluent_kafka import AcknowledgeType, ShareConsumer

broker, topic, group, count = sys.argv[1:]
with ShareConsumer({"bootstrap.servers": broker, "group.id": group, "share.acknowledgement.mode": "explicit"}) as consumer:
    consumer.subscribe([topic])
    left = int(count)
    while left > 0:
        for message in consumer.poll(0.2):
            if message.error():
                sys.exit(str(message.error()))
            value = message.value().decode()
            if value == "retry" and message.delivery_count() == 1:
                consumer.acknowledge(message, AcknowledgeType.RELEASE)
                continue
            consumer.acknowledge(message, AcknowledgeType.REJECT if value == "bad" else AcknowledgeType.ACCEPT)
            print(value, message.delivery_count())
            left -= 1
        for failure in consumer.commit_sync().values():
            if failure is not None:
                sys.exit(str(failure))
