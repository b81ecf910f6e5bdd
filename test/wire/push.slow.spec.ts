import { describe, expect, it } from '@jest/globals';
import * as apis from '@trunkline/kafka-protocol';
import { until } from '@trunkline/test-support';
import { batchOf, createTopic, deleteTopic, fetchRequest, produce } from './data-fixture.js';
import { errorsIn } from './authorization/fixture.js';
import { type PushClient, pushBrokers } from './push-fixture.js';

const start = pushBrokers();
const SOFTWARE = { clientSoftwareName: 'trunkline', clientSoftwareVersion: '1' };

/** Anything that the broker would have sent before this round trip has then arrived. */
const roundTrip = (client: PushClient) => client.send(apis.ApiVersions, 3, SOFTWARE);

async function subscribed(windowBytes?: number) {
  const broker = await start();
  const topic = await createTopic(broker.test, 'orders');
  const client = await broker.connect().open(windowBytes);
  client.subscribe(-1, topic);
  await roundTrip(client);
  return { ...broker, topic, client };
}

describe('a subscription', () => {
  it('receives each batch once and in order, also a retried one, from a single request', async () => {
    const { client, topic } = await subscribed();
    for (const baseSequence of [0, 1, 1, 2]) {
      const batch = batchOf([`v${baseSequence}`], { producerId: 7n, producerEpoch: 0, baseSequence });
      expect(await produce(client, topic, batch)).toMatchObject({ error: 'NONE', baseOffset: BigInt(baseSequence) });
    }
    await client.waitForValues(-1, 3);
    expect(client.valuesOf(-1)).toEqual(['v0', 'v1', 'v2']);
    expect(client.hasEnded(-1)).toBe(false);
  });

  it('waits for credit without blocking produces or other subscriptions', async () => {
    const { client, topic } = await subscribed(1_000);
    const values = ['a', 'b', 'c'].map((letter) => letter.repeat(1_000));
    for (const value of values) await produce(client, topic, batchOf([value]));
    client.subscribe(-2, topic);
    await client.waitForValues(-2, 3);
    expect(client.valuesOf(-1)).toEqual(values.slice(0, 1));

    client.control(-1, 2 ** 31 - 1);
    await client.waitForValues(-1, 3);
    await produce(client, topic, batchOf(['d']));
    await roundTrip(client);
    expect(client.valuesOf(-1)).toEqual(values); // Credit above the window was ignored.
  });

  it('ends when it is stopped, and frees its memory and its parked fetch', async () => {
    const { client, topic, test } = await subscribed();
    expect(test.broker.components.delayed.waiting).toBe(1);
    client.control(-1, 0, true);
    await client.waitForEnd(-1);
    client.control(-1, 100); // Credit can cross the end.
    await produce(client, topic, batchOf(['late']));
    expect(client.valuesOf(-1)).toEqual([]);
    expect(test.broker.components.delayed.waiting).toBe(0);
  });

  it('leaves no parked fetch when its connection closes', async () => {
    const { client, test } = await subscribed();
    expect(test.broker.components.delayed.waiting).toBe(1);
    client.socket.destroy();
    await until('no fetch is parked', () => test.broker.components.delayed.waiting === 0);
  });

  it('sends empty responses while idle, and is closed if the client never returns credit', async () => {
    const { connect, test, clock, log } = await start();
    const topic = await createTopic(test, 'idle');
    const [silent, waiting] = [await connect().open(), await connect().open()];
    silent.subscribe(-1, topic, { maxWaitMs: 20 });
    waiting.subscribe(-1, topic, { maxWaitMs: 3_600_000 });
    await until('two responses have arrived', () => silent.responsesOf(-1).length >= 2);
    expect(silent.hasEnded(-1)).toBe(false);
    clock.skippedMs += 601_000;
    await until('the silent connection is closed', () => silent.isClosed);
    expect(log()).toContain('idle for');
    expect(waiting.isClosed).toBe(false);
  });

  it('ends instead of spinning if its fetch does not wait', async () => {
    const { client, topic } = await subscribed();
    client.subscribe(-2, topic, { maxWaitMs: 60_000, minBytes: 0 });
    await client.waitForEnd(-2);
    expect(client.responsesOf(-2)).toHaveLength(1);
  });

  it('ends with an error when its topic is deleted', async () => {
    const { client, topic, test } = await subscribed();
    await deleteTopic(test, topic);
    await client.waitForEnd(-1);
    expect(errorsIn(client.responsesOf(-1))).toEqual(['UNKNOWN_TOPIC_OR_PARTITION']);
  });

  it('ends with OFFSET_OUT_OF_RANGE when records are deleted before it has credit for them', async () => {
    const { client, topic } = await subscribed(1);
    for (const value of ['a', 'b', 'c']) await produce(client, topic, batchOf([value]));
    const topics = [{ name: topic.name, partitions: [{ partitionIndex: 0, offset: 2 }] }];
    await client.send(apis.DeleteRecords, 2, { topics, timeoutMs: 5_000 });
    client.control(-1, 10_000);
    await client.waitForEnd(-1);
    expect(client.valuesOf(-1)).toEqual(['a']);
    expect(errorsIn(client.responsesOf(-1))).toEqual(['OFFSET_OUT_OF_RANGE']);
  });

  it('is throttled by the consumer quota, which does not delay produces', async () => {
    const { client, topic, test } = await subscribed();
    const entity = [{ entityType: 'client-id', entityName: 'push' }];
    const entries = [{ entity, ops: [{ key: 'consumer_byte_rate', value: 10, remove: false }] }];
    expect(errorsIn(await test.send(apis.AlterClientQuotas, 1, { entries, validateOnly: false }))).toEqual([]);
    // The parked run started before the quota, so the second response is the first to be charged.
    for (const letter of ['a', 'b', 'c']) await produce(client, topic, batchOf([letter.repeat(10_000)]));
    client.subscribe(-2, topic);
    await roundTrip(client);
    expect(client.valuesOf(-1)).toHaveLength(2);
    expect(client.responsesOf(-1).at(-1)!.throttleTimeMs).toBeGreaterThan(60_000);
    expect(client.framesOf(-2)).toEqual([]);
  });
});

describe('push mode', () => {
  it('does not change what correlation ids mean on other connections', async () => {
    const { connect, test } = await start();
    const topic = await createTopic(test, 'plain');
    const client = connect();
    await produce(client, topic, batchOf(['a']));
    client.write(-1, apis.Fetch, 12, fetchRequest([topic], { maxWaitMs: 60_000 }));
    await produce(client, topic, batchOf(['b']));
    await roundTrip(client);
    expect(client.framesOf(-1)).toHaveLength(1);
  });

  it('is neither advertised nor opened with trunkline.push.enable=false', async () => {
    const client = (await start({ config: { 'trunkline.push.enable': 'false' } })).connect();
    const keys = (await roundTrip(client)).apiKeys.map(({ apiKey }) => apiKey);
    expect(keys).toContain(apis.JobExchange.key);
    expect(keys).not.toContain(apis.OpenPush.key);
    expect(errorsIn(await client.send(apis.OpenPush, 1, { windowBytes: 1 }))).toEqual(['UNSUPPORTED_VERSION']);
  });

  it('rejects an invalid window and a second OpenPush', async () => {
    const client = (await start()).connect();
    expect(errorsIn(await client.send(apis.OpenPush, 1, { windowBytes: 0 }))).toEqual(['INVALID_REQUEST']);
    await client.open();
    expect(errorsIn(await client.send(apis.OpenPush, 1, { windowBytes: 1 }))).toEqual(['INVALID_REQUEST']);
  });

  it('closes a connection that breaks its rules, and logs why', async () => {
    const { connect, test, log } = await start();
    const topic = await createTopic(test, 'rules');
    const cases: [string, (client: PushClient) => void][] = [
      ['subscription -1 already exists', (client) => [-1, -1].forEach((id) => client.subscribe(id, topic))],
      ['API 3 does not support subscriptions', (client) => client.write(-1, apis.Metadata, 1, { topics: [] })],
      ['PushControl failed', (client) => client.control(-1, -5)],
      [
        'FetchRequest',
        (client) => client.socket.write(Uint8Array.of(0, 0, 0, 10, 0, 1, 0, 4, 255, 255, 255, 255, 0, 0)),
      ],
      [
        'at most 500 subscriptions',
        (client) => Array.from({ length: 501 }, (_, at) => client.subscribe(-1 - at, topic)),
      ],
    ];
    for (const [why, misbehave] of cases) {
      const client = await connect().open();
      misbehave(client);
      await until(`the connection is closed: ${why}`, () => client.isClosed);
      expect(log()).toContain(why);
    }
    await until('no fetch is parked', () => test.broker.components.delayed.waiting === 0);
  });
});
