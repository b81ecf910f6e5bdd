import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, afterEach, beforeAll, beforeEach, expect, it } from '@jest/globals';
import { KafkaError } from '@trunkline/client';
import { FindCoordinator, InitProducerId } from '@trunkline/protocol';
import { describeUnless, freePort, until } from '@trunkline/testing';
import { newClient } from '../../e2e/cluster/recorder.js';
import { readReplica } from '../../e2e/cluster/replica-reader.js';
import { TRANSACTIONS_WORK, useTransactions } from '../new-features.mjs';
import { whyUnavailable } from '../release.mjs';
import { Deployment, buildVersions } from './deployment.mjs';

const NODES = [1, 2, 3];
const TABLE = { topic: 'table', partition: 0 };
const COMPACTED = { 'cleanup.policy': 'compact', 'segment.ms': '300', 'min.cleanable.dirty.ratio': '0.01' };
const CLEANER = { 'log.cleaner.backoff.ms': 100 };
/** Long enough for several cleanings, if the broker were to start any. */
const CLEANING_MS = 2_000;
const WAIT_MS = 60_000;

describeUnless(whyUnavailable(), 'transactions and compaction beside the released broker', () => {
  let versions;
  let deployment;
  let client;
  beforeAll(async () => {
    versions = await buildVersions();
  });
  beforeEach(() => {
    deployment = new Deployment(versions);
  });
  afterEach(async () => {
    await client?.close({ timeoutMs: 0 });
    await deployment.close();
  });
  afterAll(() => versions?.close());

  const createTable = (assignment) =>
    until('the topic is created', async () => {
      const topic = { name: TABLE.topic, assignments: [assignment], configs: COMPACTED };
      const outcome = (await client.admin().topics.create([topic])).get(TABLE.topic);
      return outcome.ok || outcome.error.is('TOPIC_ALREADY_EXISTS');
    });
  const waitForTable = (what, condition) =>
    until(
      what,
      async () => condition((await client.admin().topics.describe([TABLE.topic])).value(TABLE.topic).partitions[0]),
      WAIT_MS,
    );
  /** Writes one batch for each `key=value`. Without a producer id, superseded batches merge into one placeholder. */
  async function write(...entries) {
    const producer = client.producer({ idempotent: false });
    for (const [key, value] of entries.map((entry) => entry.split('='))) await producer.send({ ...TABLE, key, value });
  }
  async function waitForEntries(nodeId, expected) {
    const read = async () =>
      (await readReplica(client, nodeId, TABLE)).records.map(({ key, value }) => `${key}=${value}`);
    await until(
      `the records of node ${nodeId}`,
      async () => {
        expect(await read()).toEqual(expected);
        return true;
      },
      WAIT_MS,
    );
  }

  it('holds both back while a released node remains, and starts both after the last upgrade', async () => {
    const ports = await Promise.all(NODES.map(() => freePort()));
    const addresses = ports.map((port) => `127.0.0.1:${port}`);
    const nodes = new Map();
    const start = async (version, id) => {
      await nodes.get(id)?.stop();
      const voters = NODES.map((voter) => `${voter}@${addresses[voter - 1]}`).join(',');
      const settings = {
        ...CLEANER,
        'node.id': id,
        'controller.quorum.voters': voters,
        'replica.lag.time.max.ms': 2_000,
      };
      nodes.set(id, await deployment.startBroker(version, id, ports[id - 1], settings));
    };
    for (const id of NODES) deployment.formatNode('old', id);
    await Promise.all(NODES.map((id) => start('old', id)));
    await start('new', 1);
    client = newClient(addresses.join(','), 'upgrade');
    const admin = client.admin();

    await until('three brokers', () => client.connect().then(() => client.cluster.image.brokers.size === 3), WAIT_MS);
    // No node lets a transaction start. The released ones reject the lookup, and the new one has the client retry.
    expect(await Promise.all(NODES.map((id) => transactionErrorsOf(client, id)))).toEqual([
      ['COORDINATOR_NOT_AVAILABLE', 'NOT_COORDINATOR'],
      ['INVALID_REQUEST', 'COORDINATOR_NOT_AVAILABLE'],
      ['INVALID_REQUEST', 'COORDINATOR_NOT_AVAILABLE'],
    ]);

    // Node 3 stops inside a range of superseded records, which node 2 then copies from the new leader. Had that range
    // become a placeholder, node 2 would send it whole and node 3 could never append it.
    await createTable([1, 3]);
    await write('a=1', 'a=2');
    await nodes.get(3).stop('SIGKILL');
    await waitForTable('node 3 is out of sync', ({ isr }) => isr.length === 1);
    await write('a=3', 'a=4', 'b=1');
    await sleep(CLEANING_MS);
    (await admin.cluster.alterReassignments([{ ...TABLE, replicas: [2, 1, 3] }])).values();
    await waitForTable('node 2 is in sync', ({ isr }) => isr.includes(2));
    await waitForTable(
      'node 2 leads',
      ({ leader }) => leader === 2 || admin.cluster.electLeaders('preferred', [TABLE]).then(() => false),
    );
    await start('old', 3);
    await waitForTable('node 3 is in sync', ({ isr }) => isr.length === 3);
    for (const id of NODES) await waitForEntries(id, ['a=1', 'a=2', 'a=3', 'a=4', 'b=1']);

    for (const id of [2, 3]) {
      await start('new', id);
      await waitForTable(`node ${id} is in sync again`, ({ isr }) => isr.length === 3);
    }
    for (const id of NODES) await waitForEntries(id, ['a=4', 'b=1']);
    expect(await useTransactions(addresses.join(','))).toEqual(TRANSACTIONS_WORK);
  });

  it('lets the released broker start again once the new features are disabled', async () => {
    const port = await freePort();
    const start = (version) => deployment.startBroker(version, 1, port, CLEANER);
    client = newClient(`127.0.0.1:${port}`, 'upgrade');
    let broker = await start('old');
    await createTable([1]);
    await write('a=1', 'a=2', 'b=1');
    await broker.stop();
    broker = await start('new');
    await waitForEntries(1, ['a=2', 'b=1']);
    await broker.stop();
    await expect(start('old')).rejects.toThrow('cannot join: the cluster works with transaction.version 2');

    broker = await start('new');
    const features = ['transaction.version', 'group.version', 'share.version'];
    const updates = features.map((feature) => ({ feature, level: 0, kind: 'safe_downgrade' }));
    (await client.admin().cluster.updateFeatures(updates)).values();
    await broker.stop();
    await start('old');
    await write('c=1');
    await waitForEntries(1, ['a=2', 'b=1', 'c=1']);
  });
});

/** The error codes with which a node responds to the first two requests of a transactional producer. */
async function transactionErrorsOf({ cluster }, nodeId) {
  const send = async (api, request, versionMax) => {
    const { body } = await cluster.ask({ kind: 'node', nodeId }, api, request, { versionMax });
    return KafkaError.ofCode(body.errorCode, '')?.code;
  };
  return [
    await send(FindCoordinator, { key: 'early', keyType: 1 }, 3),
    await send(InitProducerId, { transactionalId: 'early', transactionTimeoutMs: 60_000 }, 5),
  ];
}
