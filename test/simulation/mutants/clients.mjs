// Bugs in groups, clients and the bus. See ./index.d.mts for the format.
export const CLIENTS = [
  {
    name: 'takes an offset from a member that was fenced',
    source: 'KIP-848',
    foundBy: 'libs/broker-coordinator/src/group/commit.spec.ts',
    changes: [
      {
        file: 'libs/broker-coordinator/src/group/commit.ts',
        find: "if (generation !== group.generationOf(memberId)) return 'ILLEGAL_GENERATION';",
        replace: '',
      },
    ],
  },
  {
    name: 'a producer retries with a new sequence number',
    source: 'a retry keeps its sequence number',
    foundBy: 'system',
    changes: [
      {
        file: 'test/simulation/system/sender.ts',
        find: 'deliveryTimeoutMs: this.#deliveryMs,',
        replace: 'idempotent: false,\n      maxInFlightRequests: 1,\n      deliveryTimeoutMs: this.#deliveryMs,',
      },
    ],
  },
  {
    name: 'a consumer commits before it handles',
    source: 'at-least-once delivery',
    foundBy: 'system',
    changes: [
      {
        file: 'test/simulation/system/member.ts',
        find: 'const records = await this.#consumer.poll(POLL_MS);',
        replace: 'const records = await this.#consumer.poll(POLL_MS);\n        await this.#consumer.commit();',
      },
    ],
  },
  {
    name: 'a consumer keeps reading a revoked partition',
    source: 'a partition is revoked before it is reassigned',
    foundBy: 'system',
    changes: [
      {
        file: 'test/simulation/system/member.ts',
        find: 'const ownerships = partitions.map(',
        replace: 'if (partitions.length > 0) return;\n    const ownerships = partitions.map(',
      },
    ],
  },
  {
    name: 'a consumer skips a record after a reconnect',
    source: 'a consumer never skips a record',
    foundBy: 'system',
    changes: [
      {
        file: 'test/simulation/system/member.ts',
        find: 'const consumer = host.client().consumer({',
        replace: `const disconnected = (_: unknown, name: string): void => {
      if (!name.startsWith('fetch')) return;
      for (const { topic, partition } of consumer.assignment) {
        consumer.seek(topic, partition, consumer.position(topic, partition) + 1);
      }
    };
    const consumer: Consumer = host.client({ disconnected }).consumer({`,
      },
    ],
  },
  {
    name: 'an inbox gives each reply to the oldest request',
    source: 'the delivery guarantees of the bus',
    foundBy: 'system',
    changes: [
      {
        file: 'libs/bus/src/calls/inbox.ts',
        find: 'const receiver = this.#receivers.get(id);',
        replace: 'const receiver = this.#receivers.values()[0];',
      },
    ],
  },
  {
    name: 'a worker acknowledges before it handles',
    source: 'the delivery guarantees of the bus',
    foundBy: 'system',
    changes: [
      {
        file: 'libs/bus/src/engine-kit/partitions/dispatcher.ts',
        find: 'this.#options.deliver(delivery).then(',
        replace: 'void this.#options.deliver(delivery).catch(() => {});\n    Promise.resolve().then(',
      },
    ],
  },
  {
    name: 'a send resolves without waiting for the broker',
    source: 'the delivery guarantees of the bus',
    foundBy: 'system',
    changes: [
      {
        file: 'libs/bus/src/pipeline/send/send-batcher.ts',
        find: 'await this.#engine.publish(',
        replace: 'void ((...call) => this.#engine.publish(...call).catch(() => {}))(',
      },
    ],
  },
  {
    name: 'requests have no deadline',
    source: 'the delivery guarantees of the bus',
    foundBy: 'system',
    changes: [
      {
        file: 'libs/bus/src/calls/pending-request.ts',
        find: 'super(startedMs, timeoutMs);',
        replace: 'super(startedMs, timeoutMs * 1e6);',
      },
    ],
  },
];
