# A confluent-kafka (librdkafka) client with the same arguments, signals and output as kafkajs.mjs.
import json
import signal
import sys
import threading

from confluent_kafka import Consumer, KafkaException, Producer

bootstrap, topic, group = sys.argv[1:]
lock = threading.Lock()
sigterms = 0


def emit(event):
    with lock:
        print(json.dumps(event), flush=True)


def stop(_signal, _frame):
    global sigterms
    sigterms += 1


def delivered(error, message):
    value = message.value().decode()
    if error:
        emit({'name': 'producer_send_error', 'value': value, 'message': str(error)})
    else:
        # librdkafka reports no offset if it infers the success of a batch from that of a later one.
        emit({
            'name': 'producer_send_success', 'value': value,
            'partition': message.partition(), 'offset': message.offset(),
        })


def new_producer():
    return Producer({
        'bootstrap.servers': bootstrap,
        'enable.idempotence': True,
        'error_cb': lambda error: emit({'name': 'client_error', 'message': str(error)}),
    })


def write():
    producer = new_producer()
    value = 0
    while sigterms == 0:
        try:
            producer.produce(topic, value=str(value), partition=value % 3, on_delivery=delivered)
            value += 1
            producer.poll(0.017)
        except BufferError:
            producer.poll(0.1)
        except KafkaException as reason:
            # A fatal error stops an idempotent producer but not the program. Before 2.3.0, librdkafka treats a batch as
            # written when its connection breaks, and fails if the new leader then expects it (librdkafka issue 3584).
            emit({'name': 'client_error', 'message': f'replacing the producer after: {reason}'})
            producer = new_producer()
    producer.flush()
    emit({'name': 'shutdown_complete'})


signal.signal(signal.SIGTERM, stop)
consumer = Consumer({
    'bootstrap.servers': bootstrap,
    'group.id': group,
    'auto.offset.reset': 'earliest',
    'auto.commit.interval.ms': 500,
    'session.timeout.ms': 10000,
    'heartbeat.interval.ms': 500,
})
consumer.subscribe([topic])
writing = threading.Thread(target=write)
writing.start()
while sigterms < 2:
    message = consumer.poll(0.1)
    if message is None:
        continue
    if message.error():
        emit({'name': 'client_error', 'message': str(message.error())})
        continue
    emit({
        'name': 'record_data', 'value': message.value().decode(),
        'partition': message.partition(), 'offset': str(message.offset()),
    })
writing.join()
consumer.close()
