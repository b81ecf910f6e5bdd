import { kafka } from '@trunkline/engine-kafka';
import { redis } from '@trunkline/engine-redis';

/** The engine for an address: `redis://…`, or the `host:port` of a Kafka-protocol broker. */
export const engineAt = (address) =>
  address.startsWith('redis:') ? redis({ url: address }) : kafka({ brokers: [address] });
