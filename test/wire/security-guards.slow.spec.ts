import { generateKeyPairSync } from 'node:crypto';
import { afterEach, describe, expect, it } from '@jest/globals';
import * as apis from '@trunkline/kafka-protocol';
import {
  LinkClient,
  ManualClock,
  type TestBroker,
  type TestBrokerOptions,
  startTestBroker,
  until,
} from '@trunkline/test-support';
import { PLAIN_MODULE, logIn, scramLogIn, setPassword, userOf } from './authentication-fixture.js';
import { errorsIn, newTopic, sendGenerated } from './authorization/fixture.js';
import { type Sender, batchOf } from './data-fixture.js';

let test: TestBroker;
afterEach(() => test?.stop());

async function start(config: Record<string, string> = {}, options: TestBrokerOptions = {}) {
  test = await startTestBroker({ ...options, config: { 'offsets.topic.num.partitions': '1', ...config } });
  return newTopic(test, 'orders');
}

describe('a client over its quota', () => {
  const connect = () => test.connect('slow');
  const setQuota = async (key: string, value: number) => {
    const entity = [{ entityType: 'client-id', entityName: 'slow' }];
    const entries = [{ entity, ops: [{ key, value, remove: false }] }];
    expect(errorsIn(await test.send(apis.AlterClientQuotas, 1, { entries, validateOnly: false }))).toEqual([]);
  };
  const produceRequest = (bytes: number, acks = 1) => {
    const partitionData = [{ index: 0, records: batchOf(['x'.repeat(bytes)]) }];
    return { acks, timeoutMs: 5_000, topicData: [{ name: 'orders', partitionData }] };
  };
  const endOffset = async () => {
    const query = { name: 'orders', replicaId: -1, timestamp: -1 };
    return (await sendGenerated(test, apis.ListOffsets, 7, query)).topics[0]!.partitions[0]!.offset;
  };

  it('is muted after a produce that has no response', async () => {
    const clock = new ManualClock();
    await start({}, { clock });
    await setQuota('producer_byte_rate', 10);
    const client = connect();
    client.sendOnly(apis.Produce, 9, produceRequest(1_000, 0));
    await until('the first record is stored', async () => (await endOffset()) === 1n);
    client.sendOnly(apis.Produce, 9, produceRequest(1, 0));
    await clock.pass(90_000);
    expect(await endOffset()).toBe(1n);
    clock.advance(20_000);
    await until('the second record is stored', async () => (await endOffset()) === 2n);
  });

  it('does not keep its connection slot after closing, and loses no produce', async () => {
    await start({}, { clock: new ManualClock() });
    await setQuota('producer_byte_rate', 1);
    const client = connect();
    await client.send(apis.Produce, 9, produceRequest(100_000));
    for (let count = 0; count < 2; count++) client.sendOnly(apis.Produce, 9, produceRequest(1, 0));
    await until('the requests have arrived', () => test.broker.requestMemoryBytes() > 0);
    client.close();
    await until('the connection is released', () => test.broker.metrics.connectionsOpen === 1);
    await until('every record is stored', async () => (await endOffset()) === 3n);
    expect(test.broker.requestMemoryBytes()).toBe(0);
  });

  it('cannot exhaust the request memory of the broker while it is muted', async () => {
    const clock = new ManualClock();
    await start({ 'queued.max.request.bytes': '1000000', 'socket.request.max.bytes': '1000000' }, { clock });
    await setQuota('producer_byte_rate', 1);
    const clients = [connect(), connect(), connect()];
    for (const client of clients) await client.send(apis.Produce, 9, produceRequest(1_000));
    for (const client of clients) client.sendOnly(apis.Produce, 9, produceRequest(400_000, 0));
    await until('the memory is exhausted', () => test.broker.requestMemoryBytes() > 1_000_000);
    await clock.pass(5_000);
    expect(clients.filter(({ open }) => open)).toHaveLength(1);
    expect(test.broker.requestMemoryBytes()).toBeLessThan(500_000);
  });

  it('is throttled and muted for the bytes of DedupeProduce', async () => {
    const clock = new ManualClock();
    await start({}, { clock });
    await setQuota('producer_byte_rate', 10);
    const client = connect();
    const send = (id: string) => {
      const record = { id, value: new Uint8Array(1_000), headers: [], timeoutMs: 60_000, timestampMs: clock.nowMs() };
      return sendGenerated(client, apis.DedupeProduce, 0, { topic: 'orders', windowMs: 1_000, ...record });
    };
    expect(await send('one')).toMatchObject({ errorCode: 0, appendedCount: 1 });
    expect(test.broker.stats().throttles?.producer_byte_rate.requests).toBe(1);
    const muted = send('two');
    await clock.pass(90_000);
    expect(await endOffset()).toBe(1n);
    clock.advance(20_000);
    expect(await muted).toMatchObject({ errorCode: 0, appendedCount: 1 });
  });

  it('is throttled for the bytes of ShareFetch, and acquires nothing on a new connection', async () => {
    const topicId = await start();
    const member = { topicId, groupId: 'shared', memberId: 'AAAAAAAAAAAAAAAAAAAAAg', subscribedTopicNames: ['orders'] };
    const fetch = async (sender: Sender) => {
      await test.send(apis.Produce, 9, produceRequest(1_000));
      const limits = { acknowledgementBatches: [], forgottenTopicsData: [], maxRecords: 1, batchSize: 1 };
      const { responses, throttleTimeMs } = await sendGenerated(sender, apis.ShareFetch, 1, { ...member, ...limits });
      return { acquires: Number(responses[0]?.partitions[0]?.acquiredRecords.length) > 0, waits: throttleTimeMs > 0 };
    };
    await test.send(apis.FindCoordinator, 3, { key: 'shared' });
    await until('a record is acquired', async () => {
      await sendGenerated(test, apis.ShareGroupHeartbeat, 1, member);
      return (await fetch(test)).acquires;
    });
    await setQuota('consumer_byte_rate', 10);
    expect(await fetch(connect())).toEqual({ acquires: true, waits: true });
    expect(await fetch(connect())).toEqual({ acquires: false, waits: true });
    expect(await fetch(test)).toEqual({ acquires: true, waits: false });
  });

  it('cannot evade the mutation quota by auto-creating topics', async () => {
    const clock = new ManualClock();
    await start({ 'auto.create.topics.enable': 'true', 'num.partitions': '10' }, { clock });
    await setQuota('controller_mutation_rate', 1);
    const request = { topics: ['a', 'b', 'c', 'd'].map((name) => ({ name })), allowAutoTopicCreation: true };
    const errors = async () =>
      (await connect().send(apis.Metadata, 12, request)).topics.map((one) => errorsIn(one).join());
    expect(await errors()).toEqual(['', '', 'UNKNOWN_TOPIC_OR_PARTITION', 'UNKNOWN_TOPIC_OR_PARTITION']);
    await clock.pass(20_000);
    expect(await errors()).toEqual(['', '', '', '']);
  });
});

describe('inputs that the fuzzer found', () => {
  it('gets the error of a missing group whose id has the maximum length', async () => {
    await start();
    await test.send(apis.FindCoordinator, 3, { key: 'mail' });
    const describeGroup = async (id: string) =>
      errorsIn(await test.send(apis.DescribeGroups, 6, { groups: [id] })).join();
    await until('the coordinator is loaded', async () => (await describeGroup('mail')) === 'GROUP_ID_NOT_FOUND');
    expect(await describeGroup('x'.repeat(32_767))).toBe('GROUP_ID_NOT_FOUND');
  });
});

describe('a secured broker', () => {
  const SASL = {
    listeners: 'SASL_PLAINTEXT://127.0.0.1:0',
    'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256',
    'listener.name.sasl_plaintext.plain.sasl.jaas.config': `${PLAIN_MODULE} user_alice=secret;`,
    'connection.failed.authentication.delay.ms': '0',
  };
  const connect = () => new LinkClient(test.broker.link('SASL_PLAINTEXT'));

  it('does not let an empty setting of a listener turn off that of the broker', async () => {
    const limit = 'connections.max.reauth.ms';
    await start({ ...SASL, [limit]: '60000', [`listener.name.sasl_plaintext.${limit}`]: '' });
    expect((await logIn(connect(), 'PLAIN', '\0alice\0secret')).sessionLifetimeMs).toBe(60_000n);
  });

  it.each([
    ['removed', { deletions: [{ name: 'bob', mechanism: 1 }], upsertions: [] }],
    ['given another password', setPassword('bob', 'new')],
  ])('rejects a SCRAM login whose user was %s after its first message', async (_what, change) => {
    await start(SASL);
    await test.send(apis.AlterUserScramCredentials, 0, setPassword('bob', 'old'));
    const client = connect();
    let sent = 0;
    const send: Sender['send'] = async (api, version, body) => {
      if (++sent === 3) await test.send(apis.AlterUserScramCredentials, 0, change);
      return client.send(api, version, body);
    };
    expect((await scramLogIn({ send }, 'bob', 'old')).error).toBe('SASL_AUTHENTICATION_FAILED');
  });

  it('ends the session of a SCRAM user that is removed, but not of one whose password changes', async () => {
    await start(SASL);
    await test.send(apis.AlterUserScramCredentials, 0, setPassword('bob', 'old'));
    const client = connect();
    await scramLogIn(client, 'bob', 'old');
    await test.send(apis.AlterUserScramCredentials, 0, setPassword('bob', 'new'));
    expect(await userOf(client)).toBe('bob');
    await test.send(apis.AlterUserScramCredentials, 0, { deletions: [{ name: 'bob', mechanism: 1 }], upsertions: [] });
    await expect(userOf(client)).rejects.toThrow('closed');
  });

  it('does not quote a private key whose lines were read as settings', async () => {
    const pem = generateKeyPairSync('rsa', { modulusLength: 1024 }).privateKey.export({ type: 'pkcs8', format: 'pem' });
    const lines = String(pem).split('\n').slice(1, -3);
    const message = await start(Object.fromEntries(lines.map((line) => [line, '']))).catch(String);
    expect(lines.filter((line) => message.includes(line.slice(0, 20)))).toEqual([]);
    expect(message).toContain('backslash');
  });
});
