import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import type { Uuid } from '@trunkline/kernel';
import { ApiVersions, FindCoordinator, Heartbeat, Metadata } from '@trunkline/kafka-protocol';
import { HEARTBEAT, OK, codeOf, node, ScriptedHarness, drainEventLoop } from '../../test/scripted-harness.js';

let harness: ScriptedHarness;

beforeEach(() => {
  harness = new ScriptedHarness();
});

afterEach(() => harness.end());

describe('metadata', () => {
  const topicId = 'AAAAAAAAAAAAAAAAAAAAAQ' as Uuid;

  it('coalesces concurrent invalidations into one request', async () => {
    const cluster = harness.start();
    harness.brokers.topics = [{ name: 'a', topicId, leaders: [{ leader: 1, epoch: 1 }] }];
    await cluster.topic('a');
    const before = harness.broker(1).count(Metadata);
    for (let at = 0; at < 100; at++) cluster.invalidateLeader('a', 0);
    await harness.within(2_000, cluster.refresh(['a']));
    expect(harness.broker(1).count(Metadata)).toBe(before + 1);
  });

  it('coalesces lookups in the same tick into one request', async () => {
    const cluster = harness.start();
    harness.brokers.topics = [{ name: 'a', topicId, leaders: [{ leader: 1, epoch: 1 }] }];
    const found = await Promise.all([cluster.topic('a'), cluster.topic('b'), cluster.refresh(['a'])]);
    expect(found[0]?.name).toBe('a');
    expect(found[1]).toBeUndefined();
    expect(harness.broker(1).count(Metadata)).toBe(1);
  });

  it('queries another broker if one did not know a topic, since it may be partitioned', async () => {
    const cluster = harness.start(2);
    harness.brokers.topics = [{ name: 'a', topicId, leaders: [{ leader: 2, epoch: 1 }] }];
    await cluster.refresh(); // Both brokers are now known, and one is connected.
    const [requested, other] = harness.broker(1).open > 0 ? [1, 2] : [2, 1];
    const unknown = { errorCode: 3, name: 'a', partitions: [] };
    harness.broker(requested).on(Metadata, (body) => ({ ...harness.brokers.metadata(body), topics: [unknown] }));
    expect(await harness.within(1_000, cluster.topic('a'))).toBeUndefined();
    expect((await harness.within(1_000, cluster.topic('a')))?.name).toBe('a');
    expect(harness.broker(other).count(Metadata)).toBe(1);
  });

  it('applies a leader hint from Produce or Fetch and connects to that leader', async () => {
    const cluster = harness.start(2);
    harness.brokers.named = [1];
    harness.brokers.topics = [{ name: 'a', topicId, leaders: [{ leader: 1, epoch: 1 }] }];
    await cluster.topic('a');
    const leaders: (number | undefined)[] = [];
    const stop = cluster.onImage((image) => void leaders.push(image.topics.get('a')?.partitions[0]?.leader));
    cluster.learnLeader('a', 0, { nodeId: 2, epoch: 2 }, { nodeId: 2, host: '10.0.0.2', port: 9092, rack: undefined });
    stop();
    cluster.learnLeader('a', 0, { nodeId: 1, epoch: 3 });
    expect(leaders).toEqual([2]);
    expect(await codeOf(cluster.request(node(2), Heartbeat, HEARTBEAT))).toBe('no error');
  });

  it('refreshes watched topics periodically until they are released', async () => {
    const cluster = harness.start(1, { metadataMaxAgeMs: 10_000 });
    harness.brokers.topics = [{ name: 'a', topicId, leaders: [{ leader: 1, epoch: 1 }] }];
    const watched = cluster.watch(['a']);
    await drainEventLoop();
    const before = harness.broker(1).count(Metadata);
    harness.clock.advance(10_000);
    await drainEventLoop();
    expect(harness.broker(1).count(Metadata)).toBe(before + 1);
    watched.release();
    watched.release();
    harness.clock.advance(60_000);
    await drainEventLoop();
    expect(harness.broker(1).count(Metadata)).toBe(before + 1);
  });

  it('detects a re-created topic', async () => {
    const cluster = harness.start();
    harness.brokers.topics = [{ name: 'a', topicId, leaders: [{ leader: 1, epoch: 9 }] }];
    await cluster.topic('a');
    const again = 'AAAAAAAAAAAAAAAAAAAAAg' as Uuid;
    harness.brokers.topics = [{ name: 'a', topicId: again, leaders: [{ leader: 1, epoch: 0 }] }];
    await harness.within(1_000, cluster.refresh(['a']));
    expect(cluster.image.topics.get('a')).toMatchObject({ topicId: again, partitions: [{ leaderEpoch: 0 }] });
    expect(cluster.image.topicsById.has(topicId)).toBe(false);
  });

  it('waits for an auto-created topic', async () => {
    const cluster = harness.start();
    const requested: boolean[] = [];
    harness.broker(1).on(Metadata, (request) => {
      const response = harness.brokers.metadata(request);
      // Like Apache Kafka, report the topic as unknown while it is being created.
      if (requested.push(request.allowAutoTopicCreation) === 2)
        harness.brokers.topics = [{ name: 'a', topicId, leaders: [{ leader: 1, epoch: 0 }] }];
      return response;
    });
    const topic = await harness.within(20_000, cluster.topic('a', { allowAutoCreation: true }));
    expect(topic?.partitions).toHaveLength(1);
    expect(requested).toEqual([true, true, true]);
  });

  it('looks up a topic immediately while a missing one is backing off', async () => {
    const cluster = harness.start();
    const missing = cluster.watch(['missing']);
    for (let round = 0; round < 8; round++) {
      cluster.invalidateLeader('missing', 0);
      harness.clock.advance(2_000);
      await drainEventLoop();
    }
    cluster.invalidateLeader('missing', 0);
    harness.brokers.topics = [{ name: 'a', topicId, leaders: [{ leader: 1, epoch: 1 }] }];
    expect((await harness.within(20, cluster.topic('a')))?.name).toBe('a');
    missing.release();
  });

  it('backs off separately for each missing topic', async () => {
    const cluster = harness.start();
    const missing = cluster.watch(['missing']);
    await drainEventLoop();
    for (const advanceMs of [100, 200, 400, 800, 1_000]) {
      cluster.invalidateLeader('missing', 0);
      harness.clock.advance(advanceMs);
      await drainEventLoop();
    }
    cluster.invalidateLeader('missing', 0); // Its next lookup is due in a second.
    expect(await harness.within(20, cluster.topic('a'))).toBeUndefined();
    harness.brokers.topics = [{ name: 'a', topicId, leaders: [{ leader: 1, epoch: 1 }] }];
    expect((await harness.within(200, cluster.topic('a')))?.name).toBe('a');
    missing.release();
  });

  it('fails over to another broker if one does not respond', async () => {
    const cluster = harness.start(2, { connectTimeoutMs: 1_000 });
    await cluster.refresh();
    const silent = harness.brokers.brokers.find(({ open }) => open > 0)!;
    silent.on(Metadata, () => 'silence');
    silent.on(ApiVersions, () => 'silence');
    expect(await codeOf(harness.within(10_000, cluster.refresh()))).toBe('no error');
  });
});

describe('coordinators', () => {
  const at = (key: string, nodeId: number, errorCode = 0) => ({
    key,
    nodeId,
    host: `10.0.0.${nodeId}`,
    port: 9092,
    errorCode,
    errorMessage: null,
  });

  it('are looked up in one batch and cached', async () => {
    const cluster = harness.start(2);
    for (const one of harness.brokers.brokers)
      one.on(FindCoordinator, ({ coordinatorKeys }) => ({ coordinators: coordinatorKeys.map((key) => at(key, 2)) }));
    const found = await Promise.all(['a', 'b', 'a'].map((key) => cluster.coordinator('group', key)));
    expect(found).toEqual([2, 2, 2]);
    expect(await cluster.coordinator('group', 'b')).toBe(2);
    expect(harness.broker(1).count(FindCoordinator) + harness.broker(2).count(FindCoordinator)).toBe(1);
  });

  it('are looked up one at a time on older brokers', async () => {
    const cluster = harness.start();
    harness.broker(1).on(ApiVersions, () => ({
      errorCode: 0,
      apiKeys: [FindCoordinator, Metadata].map(({ key }) => ({
        apiKey: key,
        minVersion: 0,
        maxVersion: key === 10 ? 3 : 9,
      })),
    }));
    harness
      .broker(1)
      .on(FindCoordinator, ({ key }) => ({ errorCode: 0, nodeId: key === 'a' ? 1 : 2, host: '10.0.0.1', port: 9092 }));
    expect(await Promise.all(['a', 'b'].map((key) => cluster.coordinator('group', key)))).toEqual([1, 2]);
  });

  it('are retried while none is available', async () => {
    const cluster = harness.start();
    let requested = 0;
    harness.broker(1).on(FindCoordinator, () => ({ coordinators: [at('g', 1, ++requested < 4 ? 15 : 0)] }));
    expect(await harness.within(5_000, cluster.coordinator('group', 'g'))).toBe(1);
    expect(requested).toBe(4);
  });

  it('are not retried after a permanent error', async () => {
    const cluster = harness.start();
    harness.broker(1).on(FindCoordinator, () => ({ coordinators: [at('g', -1, 30)] }));
    expect(await codeOf(cluster.coordinator('group', 'g'))).toBe('GROUP_AUTHORIZATION_FAILED');
  });

  it('fail with PROTOCOL_VIOLATION if the response omits the key', async () => {
    const cluster = harness.start();
    harness.broker(1).on(FindCoordinator, () => ({ coordinators: [] }));
    expect(await codeOf(cluster.coordinator('group', 'g'))).toBe('PROTOCOL_VIOLATION');
  });

  it("respect the caller's timeout", async () => {
    const cluster = harness.start();
    harness.broker(1).on(FindCoordinator, () => ({ coordinators: [at('g', -1, 15)] }));
    expect(await codeOf(harness.within(1_000, cluster.coordinator('group', 'g', { timeoutMs: 500 })))).toBe(
      'TIMED_OUT',
    );
  });

  it('are looked up again after NOT_COORDINATOR', async () => {
    const cluster = harness.start(2);
    let coordinator = 1;
    for (const one of harness.brokers.brokers) {
      one.on(FindCoordinator, () => ({ coordinators: [at('g', coordinator)] }));
      one.on(Heartbeat, () => ({ ...OK, errorCode: one.nodeId === coordinator ? 0 : 16 }));
    }
    const target = { kind: 'coordinator', type: 'group', key: 'g' } as const;
    const codes = { codeOf: (body: { readonly errorCode: number }) => body.errorCode };
    expect((await cluster.requestWithRetries(target, Heartbeat, HEARTBEAT, codes)).nodeId).toBe(1);
    coordinator = 2;
    expect((await harness.within(5_000, cluster.requestWithRetries(target, Heartbeat, HEARTBEAT, codes))).nodeId).toBe(
      2,
    );
  });

  it('are looked up again after their broker disconnects', async () => {
    const cluster = harness.start(2);
    for (const one of harness.brokers.brokers) one.on(FindCoordinator, () => ({ coordinators: [at('g', 2)] }));
    await cluster.coordinator('group', 'g');
    await cluster.request(node(2), Heartbeat, HEARTBEAT);
    harness.broker(2).hangUp();
    await drainEventLoop();
    await harness.within(1_000, cluster.coordinator('group', 'g'));
    expect(harness.broker(1).count(FindCoordinator) + harness.broker(2).count(FindCoordinator)).toBe(2);
  });
});
