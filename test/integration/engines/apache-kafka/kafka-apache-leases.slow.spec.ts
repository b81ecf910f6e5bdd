import { afterAll, afterEach, beforeAll, expect, it } from '@jest/globals';
import { type Delivery, RedeliverAfter, type SubscriptionOptions } from '@trunkline/bus/engine';
import { ShareConsumer } from '@trunkline/kafka-client';
import { type KafkaEngine, kafka } from '@trunkline/engine-kafka';
import { fromUtf8, utf8 } from '@trunkline/kernel';
import {
  type ApacheKafka,
  apacheKafkaVersion,
  describeUnless,
  startApacheKafka,
  until,
  whyLeftOut,
} from '@trunkline/test-support';

const PORT = Number(process.env['TRUNKLINE_TEST_PORT'] ?? 30_100) - 76;
const WAIT_MS = 40_000;
const LOCK_MS = 3_000;
const RECORD_LOCKS = 100;
const PROPERTIES = {
  'listener.security.protocol.map': 'CONTROLLER:PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT',
  'inter.broker.listener.name': 'PLAINTEXT',
  'sasl.enabled.mechanisms': 'PLAIN',
  'sasl.mechanism.inter.broker.protocol': 'PLAIN',
  'listener.name.plaintext.plain.sasl.jaas.config':
    'org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="admin" ' +
    'user_admin="admin" user_app="app";',
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:admin;User:ANONYMOUS',
  'group.share.min.record.lock.duration.ms': '1000',
  'group.share.record.lock.duration.ms': `${LOCK_MS}`,
  'group.share.partition.max.record.locks': `${RECORD_LOCKS}`,
  'share.coordinator.state.topic.num.partitions': '1',
};

describeUnless(whyLeftOut('Apache Kafka', apacheKafkaVersion()), 'leases on Apache Kafka', () => {
  let server: ApacheKafka;
  let operator: KafkaEngine;
  const engines: KafkaEngine[] = [];
  const textOf = ({ value }: Delivery) => fromUtf8(value!);

  async function connect(username = 'admin') {
    const sasl = { mechanism: 'PLAIN', username, password: username } as const;
    const engine = kafka({ brokers: [server.bootstrap], sasl, partitions: 1, connectTimeoutMs: WAIT_MS });
    await engine.start();
    return engine;
  }

  async function send(channel: string, ...texts: string[]) {
    await operator.ensure([{ channel, isWork: true }]);
    await operator.publish(texts.map((text) => ({ channel, value: utf8(text), headers: new Map() })));
  }

  async function work(
    channel: string,
    handler: (delivery: Delivery) => unknown,
    { user, ...options }: Partial<SubscriptionOptions> & { user?: string } = {},
  ) {
    const engine = await connect(user);
    engines.push(engine);
    const mode = { kind: 'group', group: channel, leases: true } as const;
    const defaults = { channels: [channel], mode, order: 'none', concurrency: 1, from: 'earliest' } as const;
    return await engine.subscribe({ ...defaults, ...options }, async (delivery) => void (await handler(delivery)));
  }

  const drained = (channel: string) =>
    until('no job is left', async () => (await operator.capabilities.lag(channel, channel)) === 0, WAIT_MS);

  beforeAll(async () => {
    server = await startApacheKafka({ port: PORT, properties: PROPERTIES });
    operator = await connect();
  });
  afterEach(() => Promise.all(engines.splice(0).map((engine) => engine.close())));
  afterAll(async () => {
    await operator?.close();
    await server?.close();
  });

  it('shares one partition among workers, and keeps jobs that outlast the lock', async () => {
    await send('long', 'a', 'b', 'c');
    expect(await operator.capabilities.lag('long', 'long')).toBe(3);
    const started: string[] = [];
    let endMs = Infinity;
    const handler = async (delivery: Delivery) => {
      const number = started.push(textOf(delivery));
      if (number === 3) endMs = Date.now() + 2 * LOCK_MS;
      await until('the job ends', () => Date.now() > endMs, WAIT_MS);
      // The jobs end in turn, because simultaneous acknowledgements can leave Kafka's lag stale (apache/kafka#23112).
      await until('it is next', async () => (await operator.capabilities.lag('long', 'long')) <= number, WAIT_MS);
    };
    const workers = await Promise.all([1, 2, 3, 4].map(() => work('long', handler)));
    expect(workers.map((worker) => worker.status().sharing)).toEqual(Array(4).fill('leases'));
    expect(await operator.capabilities.members.count('long', 'long')).toBe(4);
    await drained('long');
    expect(started.toSorted()).toEqual(['a', 'b', 'c']);
  });

  it('retries more often than Kafka delivers a record', async () => {
    await send('retries', 'a');
    const seen: Delivery[] = [];
    await work('retries', (delivery) => {
      if (seen.push(delivery) <= 12) throw new RedeliverAfter(10, { failures: { count: seen.length, firstMs: 7 } });
    });
    await until('it succeeds', () => seen.length === 13, WAIT_MS);
    expect(seen.map(({ attempt }) => attempt)).toEqual(Array.from({ length: 13 }, (_, index) => index + 1));
    expect(seen[12]).toMatchObject({ failures: { count: 12, firstMs: 7 }, timestampMs: seen[0]!.timestampMs });
    expect(seen[12]!.headers.size).toBe(0);
    await drained('retries');
  });

  it('keeps a delayed retry over a restart, without blocking the jobs after it', async () => {
    await send('delays', 'late');
    const late: (Delivery & { atMs: number })[] = [];
    const others = new Set<string>();
    const handler = (delivery: Delivery) => {
      if (textOf(delivery) !== 'late') others.add(textOf(delivery));
      else if (late.push({ ...delivery, atMs: Date.now() }) === 1) throw new RedeliverAfter(4 * LOCK_MS);
    };
    const first = await work('delays', handler, { concurrency: 10 });
    await until('it failed', () => late.length === 1 && first.status().inFlight === 0, WAIT_MS);
    const copyOffset = async () =>
      (
        await operator
          .native()
          .admin()
          .shareGroups.describeOffsets([{ groupId: 'delays' }])
      )
        .value('delays')
        .values()[0]?.lag;
    await until('its copy waits', async () => (await copyOffset()) === 1, WAIT_MS);
    await send('delays', ...Array.from({ length: 5 * RECORD_LOCKS }, (_, index) => `${index}`));
    await until('the others ran', () => others.size === 5 * RECORD_LOCKS, WAIT_MS);
    expect(late).toHaveLength(1);
    await first.close(1_000);
    await work('delays', handler);
    await until('it is retried', () => late.length === 2, WAIT_MS);
    expect(late[1]!.attempt).toBe(2);
    expect(late[1]!.crashes).toBeUndefined();
    expect(late[1]!.atMs - late[0]!.atMs).toBeGreaterThanOrEqual(4 * LOCK_MS);
  });

  it('reports a partition that is blocked by delayed retries', async () => {
    await send('blocked', ...Array.from({ length: RECORD_LOCKS + 20 }, () => 'failing'));
    let failures = 0;
    const fail = () => {
      failures += 1;
      throw new RedeliverAfter(3_600_000);
    };
    const worker = await work('blocked', fail, { concurrency: 20 });
    await until('all have failed', () => failures === RECORD_LOCKS + 20, WAIT_MS);
    await until('it reports the stall', () => worker.status().stalledMs! > 2_000, 10_000);
    expect(worker.status().inFlight).toBe(0);
  });

  it('counts crashes, and restarts the delivery count of a job that is near the limit', async () => {
    await send('crashes', 'a');
    await (await work('crashes', () => {}, { paused: true })).close(0);
    // Each of these members takes the job and disappears, as a crashing worker does.
    for (let crashes = 0; crashes < 9; crashes++) {
      const options = { groupId: 'crashes', acknowledgementMode: 'explicit' } as const;
      const member = new ShareConsumer(operator.native().cluster, options);
      member.subscribe(['crashes']);
      await until('it has the job', async () => (await member.poll(200)).length === 1, WAIT_MS);
      await member.close();
    }
    const seen: Delivery[] = [];
    await work('crashes', (delivery) => seen.push(delivery));
    await drained('crashes');
    expect(seen).toMatchObject([{ offset: 1, crashes: 8 }]);
  });

  it('starts a new group at the end if asked to, and reads added partitions from their start', async () => {
    await send('latest', 'old');
    const seen: string[] = [];
    await (await work('latest', () => {}, { from: 'latest' })).close(0);
    await send('latest', 'new');
    const admin = operator.native().admin();
    (await admin.topics.createPartitions([{ topic: 'latest', total: 2 }])).check();
    const hasGrown = async () =>
      (await operator.native().cluster.refresh(['latest'], true),
      await operator.capabilities.partitionCount!('latest')) === 2;
    await until('the partition exists', hasGrown, WAIT_MS);
    await operator.publish([{ channel: 'latest', partition: 1, value: utf8('added'), headers: new Map() }]);
    await work('latest', (delivery) => seen.push(textOf(delivery)), { from: 'latest' });
    await until('both ran', () => seen.length >= 2, WAIT_MS);
    expect(seen.toSorted()).toEqual(['added', 'new']);
  });

  it('owns partitions for key order, and says when a worker has none', async () => {
    await send('ordered', 'a');
    const workers = await Promise.all([1, 2].map(() => work('ordered', () => {}, { order: 'key', isWork: true })));
    const notices = () => workers.flatMap((worker) => worker.status().notice ?? []);
    await until('one is idle', () => notices().length === 1, WAIT_MS);
    expect(notices()[0]).toContain('outnumber');
    expect((await work('ordered', () => {})).status().sharing).toBeUndefined();
  });

  it('rejects key order on a group that leases', async () => {
    await send('mixed', 'a');
    await work('mixed', () => {});
    await expect(work('mixed', () => {}, { order: 'key' })).rejects.toThrow('group mixed leases its jobs');
  });

  it.each([
    ['no-configs', ['read', 'write'], ['read']],
    ['no-write', ['read'], ['all']],
  ] as const)('owns partitions if its permissions could lose a job: %s', async (name, onTopic, onGroup) => {
    await send(name, 'a');
    const base = { principal: 'User:app', resourceName: name, patternType: 'literal', host: '*' } as const;
    const acls = [
      ...onTopic.map((operation) => ({ ...base, permission: 'allow', resourceType: 'topic', operation }) as const),
      ...onGroup.map((operation) => ({ ...base, permission: 'allow', resourceType: 'group', operation }) as const),
    ];
    const admin = operator.native().admin();
    (await admin.acls.create(acls)).check();
    await until('the ACLs apply', async () => (await admin.acls.describe(acls.at(-1))).length === 1, WAIT_MS);
    expect((await work(name, () => {}, { user: 'app' })).status().sharing).toBeUndefined();
    await drained(name);
  });
});
