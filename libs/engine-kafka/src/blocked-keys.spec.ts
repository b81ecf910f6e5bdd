import { expect, it } from '@jest/globals';
import { type Delivery, PartitionDispatcher, RedeliverAfter, type SubscriptionOptions } from '@trunkline/bus/engine';
import type { Cluster } from '@trunkline/kafka-client';
import { utf8 } from '@trunkline/kernel';
import { ManualClock } from '@trunkline/test-support';
import { decodeProgress, withProgress } from './progress-codec.js';
import { partitionLog } from './read-offsets.js';

const RETRY_MS = 60_000;
const EVENT = { channel: 'orders', partition: 0, value: null, headers: new Map(), timestampMs: 0, attempt: 1 };
const GROUP = { isEvents: true, mode: { kind: 'group', group: 'billing' } } as SubscriptionOptions;
const settle = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

it.each([
  { keys: 900, distance: 400_000, concurrency: 10 },
  { keys: 2_200, distance: 20, concurrency: 5_000 },
])(
  'stalls before its blocked keys overflow a commit, and repeats nothing: %j',
  async ({ keys, distance, concurrency }) => {
    const offsets = Array.from({ length: 2 * keys }, (_, index) => (index * distance) / 2);
    const clock = new ManualClock();
    const handled: number[] = [];
    let isFailing = true;
    const deliver = async ({ offset }: Delivery): Promise<void> => {
      if (isFailing && offset % distance === 0) throw new RedeliverAfter(RETRY_MS);
      handled.push(offset);
    };
    const own = async (metadata: string) => {
      // Each key has one event, so the cluster is never read.
      const log = partitionLog({} as Cluster, GROUP);
      const dispatcher = new PartitionDispatcher({ order: 'key', concurrency, clock, deliver, log });
      const partition = dispatcher.assign('orders', 0, 0, decodeProgress(0, metadata));
      for (const offset of offsets) partition.offer({ ...EVENT, offset, key: utf8(String(offset)) });
      await settle();
      clock.advance(RETRY_MS);
      await settle();
      const { failure } = dispatcher;
      const position = await partition.release(0);
      return { failure, metadata: withProgress('trunkline holder=a', position, partition.progress) };
    };

    const first = await own('');
    expect(handled.length).toBeGreaterThan(600);
    isFailing = false;
    const second = await own(first.metadata);
    expect({ runs: handled.length, events: new Set(handled).size }).toEqual({ runs: 2 * keys, events: 2 * keys });
    expect(first.failure).toContain('orders/0 is stalled');
    expect(second.failure).toBeUndefined();
  },
);
