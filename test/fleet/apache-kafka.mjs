// The systems with Apache Kafka, and what they cannot promise. README.md explains each exception.
// Imported by path, because the index of @trunkline/test-support needs Jest.
import { startApacheKafka } from '../../libs/test-support/dist/apache-kafka.js';
import { freePort } from '../../libs/test-support/dist/ports.js';

/** Its session of 45 s also has to cover the time before and after a stall. */
export const TOPIC_EXCEPTIONS = { maxStallMs: 35_000, waitsForFrozen: true, startsSlowly: true };
export const ALL_EXCEPTIONS = { ...TOPIC_EXCEPTIONS, lacksJobStore: true, lacksRouter: true };

export async function apacheKafka() {
  const [port, controllerPort] = [await freePort(), await freePort()];
  const properties = {
    'controller.quorum.bootstrap.servers': `127.0.0.1:${controllerPort}`,
    listeners: `PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:${controllerPort}`,
  };
  const server = await startApacheKafka({ port, properties });
  return { address: { brokers: [server.bootstrap] }, nodes: [server], close: () => server.close() };
}

/** Topics on Apache Kafka. Its restart explains no failed call, because those are on the other server. */
export async function besideApacheKafka(startRest) {
  const topics = await apacheKafka();
  const rest = await startRest();
  return {
    address: { topics: topics.address, rest: rest.address },
    parts: [{ ...topics, hasCalls: false }, rest],
    close: () => Promise.all([topics.close(), rest.close()]),
  };
}
