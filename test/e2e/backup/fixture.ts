import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach } from '@jest/globals';
import { KafkaClient } from '@trunkline/kafka-client';
import type { BackupTarget } from '@trunkline/engine-embedded';
import { nodePorts } from '../../conformance/client/brokers.js';
import { Topics } from '../../streams/fixture/topics.js';

const cleanups: (() => unknown)[] = [];

afterEach(async () => {
  for (const cleanup of cleanups.splice(0).toReversed()) await cleanup();
});

export function afterTest(cleanup: () => unknown): void {
  cleanups.push(cleanup);
}

/** Returns a function that names paths in a directory, which is removed after the test. */
export function scratch(): (name: string) => string {
  const root = mkdtempSync(join(tmpdir(), 'trunkline-backup-'));
  afterTest(() => rmSync(root, { recursive: true, force: true }));
  return (name) => join(root, name);
}

/** Runs `action` after the first cut, before anything is read. */
export function afterCut(broker: BackupTarget, action: () => Promise<unknown>): BackupTarget {
  let acted: Promise<unknown> | undefined;
  return {
    backupSource(ended) {
      const source = broker.backupSource(ended);
      return {
        read: (request) => source.read(request),
        async cut(sessionId) {
          const cut = await source.cut(sessionId);
          await (acted ??= action());
          return cut;
        },
      };
    },
  };
}

export type Connection = ReturnType<typeof connect>;

export function connect(bootstrap: string, brokerIds = [1]) {
  const client = new KafkaClient({ bootstrap }, nodePorts());
  afterTest(() => client.close({ timeoutMs: 100 }));
  const admin = client.admin();
  const topics = new Topics(client, admin, brokerIds);
  const producer = client.producer({ deliveryTimeoutMs: 60_000 });
  return {
    client,
    admin,
    topics,
    create: async (name: string, configs: Record<string, string> = {}, replicas = [1]) => {
      (await admin.topics.create([{ name, assignments: [replicas], configs }])).check();
    },
    /** Writes each value in a batch of its own. */
    send: async (topic: string, ...values: string[]) => {
      for (const value of values) await producer.send({ topic, value });
    },
    put: (topic: string, key: string, value: string | null) => producer.send({ topic, key, value }),
    values: async (topic: string) => (await topics.read(topic)).map(({ value }) => value),
  };
}
