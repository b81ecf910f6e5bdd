import { cpSync, mkdtempSync, readFileSync, rmSync, truncateSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { type Logger, offset, silentLogger } from '@trunkline/kernel';
import { OffsetCommit, OffsetFetch } from '@trunkline/kafka-protocol';
import { batchSizeAt } from '@trunkline/kafka-records';
import { startTestBroker, type TestBroker, until } from '@trunkline/test-support';
import { createTopic, produce, type SendRequest } from '../../../test/requests.js';
import { FIRST_SEGMENT } from '../../../test/test-partition.js';

let root: string;
let broker: TestBroker;
let config: Record<string, string>;
const complaints: string[] = [];
const complain = (message: string) => void complaints.push(message);
const logger: Logger = { ...silentLogger, warn: complain, error: complain, child: () => logger };
const send: SendRequest = (...request) => broker.send(...request);

beforeEach(() => void (root = mkdtempSync(join(tmpdir(), 'trunkline-lost-'))));
afterEach(async () => {
  await broker.stop();
  rmSync(root, { recursive: true, force: true });
});

/** Starts a broker whose topic `orders` has three records in each of two partitions, and none in a third. */
async function start(settings: Record<string, string> = {}): Promise<void> {
  config = { 'replica.high.watermark.checkpoint.interval.ms': '20', ...settings };
  broker = await startTestBroker({ dataDir: join(root, 'data'), config });
  await createTopic(send, 'orders', 3);
  for (const index of [0, 1]) for (const value of 'abc') await produce(send, 'orders', index, value);
  const checkpoint = () => readFileSync(join(broker.dataDir, 'watermark-checkpoint'), 'utf8');
  await until('the checkpoint is written', () => {
    try {
      return / 1 3\n/.test(checkpoint());
    } catch {
      return false;
    }
  });
}

/** A copy of a running broker's files is what a crash leaves. */
async function restart(after: 'a crash' | 'a clean stop', damage: (dataDir: string) => void): Promise<void> {
  const dataDir = mkdtempSync(join(root, 'copy-'));
  if (after === 'a clean stop') await broker.broker.close();
  cpSync(broker.dataDir, dataDir, { recursive: true, filter: (path) => !path.endsWith('.lock') });
  await broker.stop();
  damage(dataDir);
  complaints.length = 0;
  broker = await startTestBroker({ dataDir, config, logger });
}

function keepFirstRecord(dataDir: string, index: number, tornBytes = 0): void {
  const file = join(dataDir, `orders-${index}`, FIRST_SEGMENT);
  truncateSync(file, batchSizeAt(readFileSync(file), 0) + tornBytes);
}

describe('a single broker', () => {
  const replica = () => broker.broker.components.replicas.mustFind('orders', 0);

  it('starts a new leader epoch after a crash or a loss, and only then', async () => {
    await start();
    const epochs = [replica().leaderEpoch];
    const removeDirectory = (dataDir: string) => rmSync(join(dataDir, 'orders-1'), { recursive: true });
    for (const [after, damage] of [
      ['a clean stop'],
      ['a crash'],
      ['a clean stop'],
      ['a clean stop', removeDirectory],
    ] as const) {
      await restart(after, damage ?? (() => {}));
      epochs.push(replica().leaderEpoch);
    }
    expect(epochs).toEqual([0, 0, 1, 1, 2]);
  });

  it('starts a new leader epoch before it serves a log in which it finds a loss after its start', async () => {
    await start({ 'trunkline.log.lazy.open.threshold': '1' });
    await restart('a clean stop', (dataDir) => {
      keepFirstRecord(dataDir, 0);
      rmSync(join(dataDir, 'orders-0', 'recovery-point-offset-checkpoint'));
    });
    for (const index of [0, 1])
      await until('it is stored', async () => (await produce(send, 'orders', index, 'd')) === 'NONE');
    const { replicas } = broker.broker.components;
    const epochs = [0, 1].map((index) => replicas.mustFind('orders', index).log.epochForOffset(offset(1)));
    expect(epochs).toEqual([1, 0]);
  });

  it('moves a commit without a leader epoch back to where an unsynced log has lost records', async () => {
    await start({ flush: 'os', 'offsets.topic.num.partitions': '1' });
    await broker.broker.components.autoTopics.createOffsetsTopic();
    const topics = [{ name: 'orders', partitions: [{ partitionIndex: 0, committedOffset: 3n }] }];
    await until('it is committed', async () => {
      const response = await send(OffsetCommit, 5, { groupId: 'g', topics });
      return response.topics[0]!.partitions[0]!.errorCode === 0;
    });
    await restart('a crash', (dataDir) => keepFirstRecord(dataDir, 0));
    for (const value of 'defg') await produce(send, 'orders', 0, value);
    const fetched = await until('the offsets are loaded', async () => {
      const response = await send(OffsetFetch, 5, {
        groupId: 'g',
        topics: [{ name: 'orders', partitionIndexes: [0] }],
      });
      return response.errorCode === 0 && response.topics[0]!.partitions[0]!;
    });
    expect(fetched.committedOffset).toBe(1n);
  });

  it.each([
    ['at its start', {}],
    ['in the background', { 'trunkline.log.lazy.open.threshold': '1' }],
  ])('reports acknowledged records that a log lacks when it is opened %s, once', async (_, settings) => {
    await start(settings);
    await restart('a crash', (dataDir) => keepFirstRecord(dataDir, 0));
    await until('it complains', () => complaints.length > 0);
    expect(complaints).toEqual(['offsets 1 to 2 of orders-0 were committed, and are missing from its log']);
    await restart('a clean stop', () => {});
    await broker.broker.close();
    expect(complaints).toEqual([]);
  });

  it('reports the lost tails of all logs that do not sync in one warning', async () => {
    await start({ flush: 'os' });
    await restart('a crash', (dataDir) => [0, 1].forEach((index) => keepFirstRecord(dataDir, index, 30)));
    expect(complaints).toEqual([expect.stringContaining('2 partitions (orders-0, orders-1) are missing')]);
  });

  it.each(['a crash', 'a clean stop'] as const)(
    'reports a missing directory after %s only if it had records',
    async (after) => {
      await start();
      await restart(after, (dataDir) =>
        [1, 2].forEach((index) => rmSync(join(dataDir, `orders-${index}`), { recursive: true })),
      );
      expect(complaints).toEqual([expect.stringContaining('no directory was found for 1 partition (orders-1)')]);
    },
  );
});
