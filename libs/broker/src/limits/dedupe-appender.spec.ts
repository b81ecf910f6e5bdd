import { afterEach, expect, it } from '@jest/globals';
import { CreateTopics, DedupeProduce } from '@trunkline/kafka-protocol';
import { ManualClock, type TestBroker, startTestBroker } from '@trunkline/test-support';
import { DedupeAppender } from './dedupe-appender.js';

let broker: TestBroker;
afterEach(() => broker.stop());

const recordsOf = (...ids: string[]) => ids.map((id) => ({ id, timestampMs: 1n, key: null, value: null, headers: [] }));

async function startWithTopic(compression: string): Promise<void> {
  broker = await startTestBroker();
  const configs = [{ name: 'compression.type', value: compression }];
  const topics = [{ name: 'jobs', numPartitions: 1, replicationFactor: 1, assignments: [], configs }];
  await broker.send(CreateTopics, 7, { topics, timeoutMs: 5_000 });
}

it.each(['producer', 'gzip'])(
  'rebuilds the ids from the log after a restart, with compression.type=%s',
  async (type) => {
    await startWithTopic(type);
    const send = (...ids: string[]) =>
      broker.send(DedupeProduce, 0, {
        topic: 'jobs',
        partition: 0,
        windowMs: 60_000,
        timeoutMs: 5_000,
        records: recordsOf(...ids),
      });
    expect(await send('a', 'b', 'a')).toMatchObject({ errorCode: 0, appendedCount: 2 });
    await broker.restart();
    expect(await send('a', 'b', 'c')).toMatchObject({ errorCode: 0, appendedCount: 1 });
    expect((await send('')).errorMessage).toContain('the length of an id must be from 1 to 64');
  },
);

it('rejects new ids at its limit, still drops duplicates, and frees expired ids', async () => {
  await startWithTopic('producer');
  const { components } = broker.broker;
  const clock = new ManualClock();
  const appender = new DedupeAppender({ ...components, clock }, 2);
  const partition = components.replicas.partition('jobs', 0)!;
  await appender.prepare(partition, async () => []);
  expect(appender.append(partition, recordsOf('a', 'b'), 500)).toEqual([0, 1]);
  expect(() => appender.append(partition, recordsOf('c'), 500)).toThrow('can remember 2 dedupe ids');
  expect(appender.append(partition, recordsOf('a'), 500)).toEqual([-1]);
  clock.advance(1_000);
  expect(appender.append(partition, recordsOf('a', 'c'), 500)).toEqual([2, 3]);
  expect(partition.log.endOffset).toBe(4);
});
