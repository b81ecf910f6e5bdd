import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import type { BusEngine, Delivery } from '@trunkline/bus';
import type { Subscription } from '@trunkline/bus/engine';
import { type KafkaOptions, kafka } from '@trunkline/engine-kafka';
import { fromUtf8, utf8 } from '@trunkline/kernel';
import { CreatePartitions, DescribeGroups, LeaveGroup } from '@trunkline/kafka-protocol';
import { RawClient, startProcess, until } from '@trunkline/test-support';

const WAIT_MS = 60_000;

/** A broker that a test can kill and restart. */
export interface KillableServer {
  readonly bootstrap: string;
  readonly pid: number;
  kill(): Promise<void>;
  start(): Promise<void>;
  close(): Promise<void>;
}

const message = (channel: string, value: string, key = value) => ({
  channel,
  key: utf8(key),
  value: utf8(value),
  headers: new Map(),
});
const valueOf = ({ value }: Delivery): string => fromUtf8(value ?? new Uint8Array());

/** Tests the Kafka engine when its broker or the members of a group fail. */
export function describeFailures(name: string, open: () => Promise<KillableServer>): void {
  describe(`Kafka engine failures on ${name}`, () => {
    let server: KillableServer;
    let engines: BusEngine[] = [];
    let channelCount = 0;
    beforeAll(async () => {
      server = await open();
    }, WAIT_MS);
    afterEach(async () => {
      const open = engines;
      engines = [];
      await Promise.all(open.map((engine) => engine.close()));
    }, WAIT_MS);
    afterAll(() => server.close());

    const startEngine = async (options: Partial<KafkaOptions> = {}): Promise<BusEngine> => {
      const engine = kafka({ brokers: [server.bootstrap], ...options });
      await engine.start();
      engines.push(engine);
      return engine;
    };
    const createChannel = async (engine: BusEngine, partitions: number): Promise<string> => {
      const channel = `failures-${process.pid}-${++channelCount}`;
      await engine.ensure([{ channel, partitions }]);
      return channel;
    };
    const read = (
      engine: BusEngine,
      channel: string,
      group: string,
      deliver: (delivery: Delivery) => Promise<void>,
    ): Promise<Subscription> =>
      engine.subscribe(
        { channels: [channel], mode: { kind: 'group', group }, order: 'key', concurrency: 8, from: 'earliest' },
        deliver,
      );

    it('writes every acknowledged message once and in order, and keeps consuming, across broker crashes', async () => {
      // Each outage lasts the 10 s until the subscriptions report it, and then the start of a JVM.
      const engine = await startEngine({ deliveryTimeoutMs: 90_000 });
      const channel = await createChannel(engine, 2);
      const seen: string[] = [];
      const broadcast: string[] = [];
      const subscription = await read(engine, channel, `${channel}-g`, async (delivery) => {
        seen.push(valueOf(delivery));
      });
      const broadcastReader = await engine.subscribe(
        { channels: [channel], mode: { kind: 'broadcast' }, order: 'partition', concurrency: 8, from: 'latest' },
        async (delivery) => void broadcast.push(`${delivery.partition}/${delivery.offset} ${valueOf(delivery)}`),
      );
      let isStopped = false;
      const acknowledged: string[] = [];
      const publishing = (async () => {
        for (let index = 0; !isStopped; index++) {
          await engine.publish([message(channel, String(index), 'a'), message(channel, `b${index}`, 'b')]);
          acknowledged.push(String(index), `b${index}`);
          if (index % 50 === 0) await new Promise((resolve) => setTimeout(resolve, 5));
        }
      })();
      for (let round = 0; round < 2; round++) {
        const before = acknowledged.length;
        await until('messages flow', () => acknowledged.length > before + 200 && seen.length > before, WAIT_MS);
        await server.kill();
        await until(
          'the group subscription reports the failure',
          () => subscription.status().state === 'failed',
          WAIT_MS,
        );
        expect(subscription.status().reason).toBeTruthy();
        await until(
          'the broadcast subscription reports the failure',
          () => broadcastReader.status().state === 'failed',
          WAIT_MS,
        );
        await server.start();
        await until('the group subscription has recovered', () => subscription.status().state === 'running', WAIT_MS);
      }
      const before = acknowledged.length;
      await until('messages flow again', () => acknowledged.length > before + 200, WAIT_MS);
      isStopped = true;
      await publishing;
      await until('the group has all messages', () => new Set(seen).size >= acknowledged.length, WAIT_MS);
      await until('the broadcast reader has all messages', () => broadcast.length >= acknowledged.length, WAIT_MS);
      // The broadcast reader reads each offset once, so its messages are the contents of the log.
      const written = broadcast.map((line) => line.slice(line.indexOf(' ') + 1));
      expect(written.length).toBe(new Set(written).size);
      const valuesOfKeyA = written.filter((value) => !value.startsWith('b')).map(Number);
      expect(valuesOfKeyA).toEqual(valuesOfKeyA.toSorted((left, right) => left - right));
      // The last response for one of its partitions may have been that the leader is still unknown.
      await until(
        'the broadcast subscription has recovered',
        () => broadcastReader.status().state === 'running',
        WAIT_MS,
      );
    }, 300_000);

    it('reassigns the partitions and unfinished messages of a crashed member', async () => {
      const survivor = await startEngine();
      const channel = await createChannel(survivor, 4);
      const group = `${channel}-g`;
      const handled: string[] = [];
      const first = await read(survivor, channel, group, async (delivery) => void handled.push(valueOf(delivery)));
      const victim = await startProcess('test/conformance/engines/stuck-member.mjs', [
        server.bootstrap,
        channel,
        group,
      ]);
      try {
        await until('both members have partitions', () => first.status().assigned.length === 2, WAIT_MS);
        await survivor.publish(Array.from({ length: 40 }, (_, index) => message(channel, String(index))));
        await until(
          'the victim has started a message',
          () => victim.lines.some((line) => line.startsWith('started')),
          WAIT_MS,
        );
      } finally {
        await victim.kill();
      }
      await until('the survivor has handled all messages', () => new Set(handled).size === 40, WAIT_MS);
      expect(first.status()).toMatchObject({ state: 'running' });
      expect(first.status().assigned.length).toBe(4);
    }, 120_000);

    it('fences an evicted member, and redelivers its unfinished message after it rejoins', async () => {
      const engine = await startEngine({ graceMs: 6_000 });
      const channel = await createChannel(engine, 1);
      const group = `${channel}-g`;
      let release = (): void => {};
      const held = new Promise<void>((resolve) => (release = resolve));
      const startedJobs: string[] = [];
      const first = await read(engine, channel, group, async (delivery) => {
        startedJobs.push(valueOf(delivery));
        await held;
      });
      await engine.publish([message(channel, 'job')]);
      await until('the job has started', () => startedJobs.length === 1, WAIT_MS);
      await evict(server.bootstrap, group);
      await until(
        'the member has rejoined, and waits for its earlier run',
        () => first.status().stalledMs! > 0,
        WAIT_MS,
      );
      expect({ startedJobs, assigned: first.status().assigned }).toEqual({
        startedJobs: ['job'],
        assigned: [`${channel}/0`],
      });
      release();
      await until('the job is redelivered', () => startedJobs.length === 2, WAIT_MS);
      await until('done', () => first.status().inFlight === 0, WAIT_MS);
    }, 120_000);

    it('reports a failure while its broker hangs with open connections, and recovers afterwards', async () => {
      const engine = await startEngine();
      const channel = await createChannel(engine, 1);
      const seen: string[] = [];
      const subscription = await read(
        engine,
        channel,
        `${channel}-g`,
        async (delivery) => void seen.push(valueOf(delivery)),
      );
      await engine.publish([message(channel, 'before')]);
      await until('the first message arrives', () => seen.length === 1, WAIT_MS);
      // An uncommitted message would be redelivered if the session expired during the hang.
      await until(
        'the offset is committed',
        async () => (await engine.capabilities.lag(channel, `${channel}-g`)) === 0,
        WAIT_MS,
      );
      process.kill(server.pid, 'SIGSTOP');
      let published: Promise<void>;
      try {
        await until('the subscription reports the failure', () => subscription.status().state === 'failed', WAIT_MS);
        published = engine.publish([message(channel, 'while it hung')]);
      } finally {
        process.kill(server.pid, 'SIGCONT');
      }
      await published;
      await until('the subscription has recovered', () => subscription.status().state === 'running', WAIT_MS);
      await until('the second message arrives', () => seen.length === 2, WAIT_MS);
      expect(seen).toEqual(['before', 'while it hung']);
    }, 120_000);

    it('closes within its timeouts when its broker is down, and rejects unwritten messages', async () => {
      const engine = kafka({ brokers: [server.bootstrap], deliveryTimeoutMs: 1_000 });
      await engine.start();
      const channel = await createChannel(engine, 1);
      await read(engine, channel, `${channel}-g`, async () => {});
      await server.kill();
      try {
        const lost = engine.publish([message(channel, 'lost')]).catch((reason: unknown) => reason);
        const startedMs = performance.now();
        await engine.close();
        expect(performance.now() - startedMs).toBeLessThan(10_000);
        expect(await lost).toMatchObject({ code: 'ENGINE_UNAVAILABLE' });
      } finally {
        await server.start();
      }
    }, 120_000);

    it('takes back a partition that it is still revoking', async () => {
      const [engine, other] = [await startEngine(), await startEngine()];
      const channel = await createChannel(engine, 2);
      const group = `${channel}-g`;
      let release = (): void => {};
      const held = new Promise<void>((resolve) => (release = resolve));
      const startedJobs: string[] = [];
      const first = await read(engine, channel, group, async (delivery) => {
        startedJobs.push(valueOf(delivery));
        await held;
      });
      await engine.publish([0, 1].map((partition) => ({ ...message(channel, `p${partition}`), partition })));
      await until('both jobs have started', () => startedJobs.length === 2, WAIT_MS);
      const second = await read(other, channel, group, async () => {});
      // The new member gets nothing in its first generation, because its partition is still being revoked.
      expect(second.status().assigned).toEqual([]);
      await second.close(0);
      await until('the first member is the only one again', () => hasOneMember(server.bootstrap, group), WAIT_MS);
      release();
      await until('no job is running', () => first.status().inFlight === 0, WAIT_MS);
      await until('the first member has both partitions again', () => first.status().assigned.length === 2, WAIT_MS);
      await engine.publish([0, 1].map((partition) => ({ ...message(channel, `q${partition}`), partition })));
      await until('the new messages arrive', () => startedJobs.includes('q0') && startedJobs.includes('q1'), WAIT_MS);
    }, 120_000);

    it('consumes partitions that are added later', async () => {
      const engine = await startEngine({ metadataMaxAgeMs: 500 });
      const channel = await createChannel(engine, 1);
      const seen: string[] = [];
      await read(engine, channel, `${channel}-g`, async (delivery) => void seen.push(valueOf(delivery)));
      await addPartitions(server.bootstrap, channel, 3);
      await engine.publish([message(channel, 'first')]);
      await until('the first message arrives', () => seen.includes('first'), WAIT_MS);
      const later = await startEngine();
      await later.publish([0, 1, 2].map((partition) => ({ ...message(channel, `p${partition}`), partition })));
      await until(
        'a message arrives from every partition',
        () => [0, 1, 2].every((partition) => seen.includes(`p${partition}`)),
        WAIT_MS,
      );
    }, 120_000);
  });
}

async function withClient<T>(bootstrap: string, use: (client: RawClient) => Promise<T>): Promise<T> {
  const client = await RawClient.connect(Number(bootstrap.slice(bootstrap.lastIndexOf(':') + 1)));
  try {
    return await use(client);
  } finally {
    client.close();
  }
}

async function hasOneMember(bootstrap: string, group: string): Promise<boolean> {
  const [described] = await withClient(bootstrap, async (client) => {
    const request = { groups: [group], includeAuthorizedOperations: false };
    return (await client.send(DescribeGroups, 5, request)).groups;
  });
  return described?.groupState === 'Stable' && described.members.length === 1;
}

/** Removes every member from a group, as the coordinator does when a session expires. */
function evict(bootstrap: string, group: string): Promise<void> {
  return withClient(bootstrap, async (client) => {
    const { groups } = await client.send(DescribeGroups, 5, { groups: [group], includeAuthorizedOperations: false });
    const members = groups.flatMap((each) => each.members.map(({ memberId }) => ({ memberId })));
    expect(members.length).toBeGreaterThan(0);
    await client.send(LeaveGroup, 4, { groupId: group, members });
  });
}

function addPartitions(bootstrap: string, topic: string, count: number): Promise<void> {
  return withClient(bootstrap, async (client) => {
    const topics = [{ name: topic, count, assignments: null }];
    const { results } = await client.send(CreatePartitions, 3, { topics, timeoutMs: 10_000, validateOnly: false });
    expect(results.map(({ errorCode }) => errorCode)).toEqual([0]);
  });
}
