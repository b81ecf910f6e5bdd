import type { Queue, Topic } from '@trunkline/bus';
import type { Version } from './deployment.js';
import type { Item } from './ledger.js';

type Send = NonNullable<Version['send']>;

export function publishing(topic: Topic<Item>, label: string): Send {
  return (bus, item, ledger) => ledger.send(label, item, bus.publish(topic, item, { key: item.key }));
}

export function enqueuing(queue: Queue<Item>, label: string): Send {
  return (bus, item, ledger) => ledger.send(label, item, bus.enqueue(queue, item, { key: item.key }));
}

/** Sends every fifth item with `some`, so that each key gets messages of both. */
export function mixing(most: Send, some: Send): Send {
  return (bus, item, ledger) => (item.id % 5 === 0 ? some : most)(bus, item, ledger);
}
