// Publishes or consumes events on a JetStream stream in files. Nest has no transport for it, so this is the bare client.
import { AckPolicy, StorageType, jetstream, jetstreamManager } from '@nats-io/jetstream';
import { connect } from '@nats-io/transport-node';
import { receiveRounds, sendOnRequest } from '../../lib/in-flight-role.mjs';
import { args } from '../../lib/measure.mjs';

const { port, side } = args();
const name = 'bench';
/** The server's default limit of unacknowledged messages. The client's default of 100 would limit the rate. */
const PREFETCH = 1_000;
const connection = await connect({ servers: `127.0.0.1:${port}` });
const client = jetstream(connection);

if (side === 'sender') sendOnRequest((payload) => client.publish(name, JSON.stringify(payload)));
else {
  await receiveRounds(async (handle) => {
    const { streams, consumers } = await jetstreamManager(connection);
    await streams.add({ name, subjects: [name], storage: StorageType.File });
    await consumers.add(name, { durable_name: name, ack_policy: AckPolicy.Explicit });
    const consumer = await client.consumers.get(name, name);
    await consumer.consume({
      max_messages: PREFETCH,
      callback(message) {
        handle(message.json());
        message.ack();
      },
    });
  });
}
