import { describe, expect, it } from '@jest/globals';
import { type AnyHandler, HANDLERS } from '@trunkline/broker';
import { Bus, json, topic } from '@trunkline/bus';
import { Fetcher, GroupMember, KafkaClient, PUSH_CONNECTION } from '@trunkline/kafka-client';
import { KafkaEngine } from '@trunkline/engine-kafka';
import type { Clock } from '@trunkline/kernel';
import { NodeNetwork, nodeClock, nodeRandom } from '@trunkline/platform';
import {
  AlterClientQuotas,
  ApiVersions,
  OffsetCommit,
  type OffsetCommitRequest,
  errorName,
} from '@trunkline/kafka-protocol';
import { until } from '@trunkline/test-support';
import { withApiVersions } from '../../../libs/broker/src/handlers/discovery/18-api-versions.js';
import { batchOf, createTopic, produce } from '../../wire/data-fixture.js';
import { pushBrokers } from '../../wire/push-fixture.js';
import { nodePorts } from '../../conformance/client/brokers.js';

const start = pushBrokers();
const CONFIG = { 'offsets.topic.num.partitions': '1', 'group.initial.rebalance.delay.ms': '0' };
const ORDERS = { topic: 'orders', partition: 0 };

interface Options {
  readonly config?: Record<string, string>;
}

/** A broker that records each commit as `<offset> push` or `<offset> plain`. Commits wait for `gate.opened`. */
async function startBroker({ config }: Options = {}) {
  const commits: string[] = [];
  const gate = { opened: Promise.resolve(), finished: 0 };
  const handlers = HANDLERS.filter(({ api }) => api !== ApiVersions).map((handler): AnyHandler => {
    if (handler.api !== OffsetCommit) return handler;
    return {
      ...handler,
      async handle(request, components, context) {
        const { committedOffset } = (request as OffsetCommitRequest).topics[0]!.partitions[0]!;
        commits.push(`${committedOffset} ${context.subscription ? 'push' : 'plain'}`);
        await gate.opened;
        const response = await handler.handle(request, components, context);
        gate.finished += 1;
        return response;
      },
    };
  });
  return { ...(await start({ handlers: withApiVersions(handlers), config: { ...CONFIG, ...config } })), commits, gate };
}

/** A group member whose client also reads and writes on its push connection. */
async function startMember(options?: Options) {
  const broker = await startBroker(options);
  const orders = await createTopic(broker.test, 'orders');
  const seen = { records: 0, commitsSent: 0, throttles: 0, disconnects: 0 };
  const observer = {
    requestSent: (api: string) => void (seen.commitsSent += api === 'OffsetCommit' ? 1 : 0),
    throttled: () => void (seen.throttles += 1),
    disconnected: (_nodeId: number, name: string) => void (seen.disconnects += name === PUSH_CONNECTION ? 1 : 0),
  };
  let hasTimers = true;
  const clock: Clock = {
    nowMs: () => nodeClock.nowMs(),
    monotonicMs: () => nodeClock.monotonicMs(),
    after: (delayMs, run) => nodeClock.after(!hasTimers && Math.round(delayMs) === 8 ? 3_600_000 : delayMs, run),
  };
  const bootstrap = `127.0.0.1:${broker.port}`;
  const client = new KafkaClient({ bootstrap, clientId: 'member', observer }, nodePorts({ clock }));
  const sink = { records: () => void (seen.records += 1), failed() {} };
  const fetcher = new Fetcher(client.cluster, { push: true, maxWaitMs: 60_000, retryBackoffMaxMs: 50 }, sink);
  const listener = { onAssigned() {}, onRevoked() {}, onLost() {} };
  const member = new GroupMember(client.cluster, { groupId: 'g', topics: ['orders'] }, listener);
  broker.onEnd(async () => {
    broker.clock.release();
    fetcher.stop();
    await member.close(1_000);
    await client.close({ timeoutMs: 100 });
  });
  await member.ready;
  fetcher.add('orders', 0, 0);
  const producer = client.producer({ connectionName: PUSH_CONNECTION });
  const send = async (): Promise<void> => {
    const before = seen.records;
    await producer.send({ topic: 'orders', value: 'v' });
    await until('the record is delivered', () => seen.records > before);
  };
  await send();
  const nodeId = await client.cluster.coordinator('group', 'g');
  /** The outcome is the name of the broker's error code, or `not sent` or `not run`. */
  const commit = (committedOffset: number, committedMetadata = '') => {
    const { memberId, generation: generationIdOrMemberEpoch } = member.generation;
    const topics = [{ name: 'orders', partitions: [{ partitionIndex: 0, committedOffset, committedMetadata }] }];
    const request = { groupId: 'g', memberId, generationIdOrMemberEpoch, topics };
    const pushOptions = { timeoutMs: 30_000, versionMax: 9 };
    let subscription: { stop(): void } | undefined;
    const outcome = new Promise<string>((resolve, reject) => {
      subscription = client.cluster.push!.sendInBackground(nodeId, OffsetCommit, request, pushOptions, {
        response: ({ body }) => resolve(errorName(body.topics[0]!.partitions[0]!.errorCode)),
        ended: (error) => (error === undefined ? resolve('not run') : reject(error)),
      });
      if (subscription === undefined) resolve('not sent');
    });
    return { outcome, stop: () => subscription?.stop() };
  };
  return {
    ...broker,
    orders,
    member,
    seen,
    send,
    commit,
    committed: async () => (await member.committed([ORDERS]))[0]?.offset,
    /** From now on, a deferred frame leaves the client or the broker only together with another. */
    stopTimers: () => {
      hasTimers = false;
      broker.clock.hold();
    },
  };
}

describe('a commit through sendInBackground', () => {
  it('travels with the next produce, and its response with the next delivery', async () => {
    const { commit, commits, committed, gate, orders, seen, send, stopTimers, test } = await startMember();
    stopTimers();
    let open = (): void => {};
    gate.opened = new Promise((resolve) => (open = resolve));
    let isDone = false;
    const committing = commit(1).outcome.then(() => (isDone = true));
    await until('the commit is queued', () => seen.commitsSent === 1);
    await committed();
    expect(commits).toEqual([]);

    // The commit stays unfinished, as if it waited for replication.
    for (let count = 0; count < 3; count++) await send();
    expect([commits, gate.finished]).toEqual([['1 push'], 0]);

    open();
    await until('the offset is stored', async () => (await committed()) === 1);
    await committed();
    expect(isDone).toBe(false);
    await produce(test, orders, batchOf(['next']));
    await committing;
  });

  it('completes by the timers on a quiet connection', async () => {
    const { commit, committed } = await startMember();
    expect(await commit(1).outcome).toBe('NONE');
    expect(await committed()).toBe(1);
  });

  it('reports an error without the timer of the broker', async () => {
    const { clock, commit } = await startMember();
    clock.hold();
    expect(await commit(1, 'x'.repeat(5_000)).outcome).toBe('OFFSET_METADATA_TOO_LARGE');
  });

  it('does not wait for the timer of the broker once it is stopped', async () => {
    const { clock, commit, gate } = await startMember();
    clock.hold();
    const { outcome, stop } = commit(1);
    await until('the response is deferred', () => gate.finished === 1);
    stop();
    expect(await outcome).toBe('NONE');
  });

  it('leaves a connection that a consumer quota has muted', async () => {
    const { commit, commits, orders, seen, stopTimers, test } = await startMember();
    const entity = [{ entityType: 'client-id', entityName: 'member' }];
    const entries = [{ entity, ops: [{ key: 'consumer_byte_rate', value: 10, remove: false }] }];
    await test.send(AlterClientQuotas, 1, { entries, validateOnly: false });
    // The parked run started before the quota, so the second response is the first to be charged.
    await produce(test, orders, batchOf(['free']));
    await until('the record is delivered', () => seen.records === 2);
    stopTimers();
    const committing = commit(1);
    await until('the commit is queued', () => seen.commitsSent === 1);
    await produce(test, orders, batchOf(['x'.repeat(10_000)]));
    expect([await committing.outcome, await commit(2).outcome]).toEqual(['not run', 'not sent']);
    expect({ commits, throttles: seen.throttles }).toEqual({ commits: [], throttles: 1 });
  });

  it('is not sent to a broker with push disabled', async () => {
    const { commit, commits, seen, stopTimers } = await startMember({ config: { 'trunkline.push.enable': 'false' } });
    stopTimers();
    expect(await commit(1).outcome).toBe('not sent');
    expect({ commits, disconnects: seen.disconnects }).toEqual({ commits: [], disconnects: 0 });
  });
});

it('a bus commits its progress in ordinary requests', async () => {
  const { commits, onEnd, port } = await startBroker();
  const Noted = topic('push.noted', json<number>(), { partitions: 1 });
  const engine = new KafkaEngine({ brokers: [`127.0.0.1:${port}`], commitMs: 1 }, { network: new NodeNetwork() });
  const bus = new Bus({ service: 'notes', engine, clock: nodeClock, random: nodeRandom });
  onEnd(() => bus.close());
  bus.subscribe(Noted, () => {}, { group: 'notes' });
  await bus.start();
  await bus.publish(Noted, 1);
  expect(await until('the event is committed', () => commits.find((one) => one.startsWith('1 ')))).toBe('1 plain');
});
