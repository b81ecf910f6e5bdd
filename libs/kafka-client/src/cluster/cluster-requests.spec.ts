import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { ZERO_UUID } from '@trunkline/kernel';
import { ApiVersions, CreateTopics, Heartbeat, ListGroups, Metadata, Produce } from '@trunkline/kafka-protocol';
import { ANYONE, HEARTBEAT, codeOf, node, OK, ScriptedHarness, drainEventLoop } from '../../test/scripted-harness.js';
import type { KafkaError } from '../error.js';

const ALL_KNOWN = {
  errorCode: 0,
  apiKeys: [ApiVersions, Metadata, Heartbeat].map(({ key, versions }) => ({
    apiKey: key,
    minVersion: versions[0],
    maxVersion: versions[1],
  })),
};

let harness: ScriptedHarness;

beforeEach(() => {
  harness = new ScriptedHarness();
});

afterEach(() => harness.end());

describe('versions', () => {
  it('negotiates an older ApiVersions version with an older broker (KIP-511)', async () => {
    const cluster = harness.start();
    harness.broker(1).on(ApiVersions, (_, version) => {
      const known = [ApiVersions, Metadata, Heartbeat].map(({ key }) => ({
        apiKey: key,
        minVersion: 0,
        maxVersion: 2,
      }));
      return { errorCode: version > 2 ? 35 : 0, apiKeys: version > 2 ? known.slice(0, 1) : known };
    });
    expect(await codeOf(cluster.request(ANYONE, Heartbeat, HEARTBEAT))).toBe('no error');
    expect(harness.broker(1).heard.map(({ api, version }) => `${api} ${version}`)).toEqual([
      'ApiVersions 4',
      'ApiVersions 2',
      'Heartbeat 2',
    ]);
  });

  it('gives up on a broker that rejects every version', async () => {
    const cluster = harness.start();
    harness.broker(1).on(ApiVersions, () => ({ errorCode: 35, apiKeys: [] }));
    expect(await codeOf(cluster.request(ANYONE, Heartbeat, HEARTBEAT))).toBe('UNSUPPORTED_VERSION');
  });

  it('rejects an API that the broker does not support', async () => {
    const cluster = harness.start();
    harness
      .broker(1)
      .on(ApiVersions, () => ({ errorCode: 0, apiKeys: [{ apiKey: 18, minVersion: 0, maxVersion: 4 }] }));
    const pending = cluster.request(ANYONE, Heartbeat, HEARTBEAT);
    await expect(pending).rejects.toThrow(/UNSUPPORTED_BROKER.*Heartbeat.*does not support it/);
  });

  it("respects the caller's version bounds", async () => {
    const cluster = harness.start();
    expect((await cluster.request(ANYONE, Heartbeat, HEARTBEAT, { versionMax: 2 })).version).toBe(2);
    expect(await codeOf(cluster.request(ANYONE, Heartbeat, HEARTBEAT, { versionMin: 5 }))).toBe('UNSUPPORTED_BROKER');
  });

  it('builds the body for the negotiated version', async () => {
    const cluster = harness.start();
    const seen: number[] = [];
    await cluster.request(ANYONE, Heartbeat, (version) => (seen.push(version), HEARTBEAT), { versionMax: 3 });
    expect(seen).toEqual([3]);
  });

  it('reports the negotiated version and the finalized features', async () => {
    const cluster = harness.start();
    await cluster.refresh();
    expect(await cluster.versionOf(1, Heartbeat)).toBe(4);
    expect((await cluster.features()).get('group.version')).toBe(1);
  });
});

describe('requests', () => {
  it('sends queued requests in order once connected', async () => {
    const cluster = harness.start();
    const requests = Array.from({ length: 5 }, (_, at) =>
      cluster.request(ANYONE, Heartbeat, { ...HEARTBEAT, generationId: at }),
    );
    await Promise.all(requests);
    const heard = harness.broker(1).heard.filter(({ api }) => api === 'Heartbeat');
    expect(heard.map(({ body }) => (body as typeof HEARTBEAT).generationId)).toEqual([0, 1, 2, 3, 4]);
  });

  it('waits for a broker that recovers before the deadline', async () => {
    const cluster = harness.start();
    await cluster.refresh();
    harness.broker(1).isDown = true;
    harness.broker(1).hangUp();
    await drainEventLoop();
    const pending = cluster.request(node(1), Heartbeat, HEARTBEAT);
    harness.clock.advance(500);
    await drainEventLoop();
    harness.broker(1).isDown = false;
    expect(await codeOf(harness.within(5_000, pending))).toBe('no error');
    expect(harness.broker(1).count(Heartbeat)).toBe(1);
  });

  it('fails with UNREACHABLE if the broker does not recover', async () => {
    const cluster = harness.start(2);
    await cluster.refresh();
    harness.broker(2).isDown = true;
    harness.broker(2).hangUp();
    await drainEventLoop();
    const pending = cluster.request(node(2), Heartbeat, HEARTBEAT, { timeoutMs: 2_000 });
    await expect(harness.within(3_000, pending)).rejects.toThrow(
      /UNREACHABLE.*broker 2 at 10\.0\.0\.2:9092.*ECONNREFUSED/,
    );
  });

  it('stops waiting for a broker that has left the metadata', async () => {
    const cluster = harness.start(2);
    await cluster.refresh();
    harness.broker(2).isDown = true;
    harness.broker(2).hangUp();
    await drainEventLoop();
    const pending = cluster.request(node(2), Heartbeat, HEARTBEAT);
    harness.brokers.named = [1];
    expect(await codeOf(harness.within(3_000, pending))).toBe('UNREACHABLE');
  });

  it('fails over to another broker if any broker will do', async () => {
    const cluster = harness.start(3);
    await cluster.refresh();
    const connected = harness.brokers.brokers.find(({ open }) => open > 0)!;
    connected.isDown = true;
    connected.hangUp();
    await drainEventLoop();
    expect(await codeOf(harness.within(1_000, cluster.request(ANYONE, Heartbeat, HEARTBEAT)))).toBe('no error');
  });

  it('gets versions and features from another broker if the first leaves the cluster mid-request', async () => {
    const cluster = harness.start(3, { bootstrap: [harness.brokers.bootstrap[0]!] });
    await cluster.refresh();
    let left = 0;
    for (const broker of harness.brokers.brokers)
      broker.on(ApiVersions, () => {
        if (left > 0) return ALL_KNOWN;
        left = broker.nodeId;
        broker.isDown = true;
        harness.brokers.named = [1, 2, 3].filter((nodeId) => nodeId !== left);
        void cluster.refresh([], true);
        return 'silence';
      });
    for (const broker of harness.brokers.brokers) broker.hangUp();
    await drainEventLoop();
    expect(await codeOf(harness.within(10_000, cluster.features()))).toBe('no error');
    expect(await cluster.versionOf(undefined, Heartbeat)).toBe(4);
    expect(left).toBeGreaterThan(0);
  });

  it('fails a sent request with DISCONNECTED and never resends it', async () => {
    const cluster = harness.start();
    harness.broker(1).on(Heartbeat, () => 'hang up');
    expect(await codeOf(cluster.request(ANYONE, Heartbeat, HEARTBEAT))).toBe('DISCONNECTED');
    expect(harness.broker(1).count(Heartbeat)).toBe(1);
  });

  it('reconnects before sending if the broker closed an idle connection', async () => {
    const cluster = harness.start();
    await cluster.request(ANYONE, Heartbeat, HEARTBEAT);
    harness.broker(1).hangUp();
    await drainEventLoop();
    expect(await codeOf(harness.within(1_000, cluster.request(ANYONE, Heartbeat, HEARTBEAT)))).toBe('no error');
    expect(harness.broker(1).connections).toBe(2);
  });

  it("closes a half-open connection at a request's deadline and reconnects", async () => {
    const cluster = harness.start();
    await cluster.refresh();
    harness.broker(1).on(Heartbeat, () => 'silence');
    const first = cluster.request(node(1), Heartbeat, HEARTBEAT, { timeoutMs: 1_000 });
    const second = cluster.request(node(1), ListGroups, {}, { timeoutMs: 9_000 });
    expect(await codeOf(harness.within(2_000, first))).toBe('TIMED_OUT');
    expect(await codeOf(second)).toBe('DISCONNECTED');
    harness.broker(1).on(Heartbeat, () => OK);
    expect(await codeOf(harness.within(2_000, cluster.request(node(1), Heartbeat, HEARTBEAT)))).toBe('no error');
  });

  it('abandons a broker that accepts but never responds, after connectTimeoutMs', async () => {
    const cluster = harness.start(1, { connectTimeoutMs: 500 });
    harness.broker(1).on(ApiVersions, () => 'silence');
    const pending = cluster.request(ANYONE, Heartbeat, HEARTBEAT, { timeoutMs: 2_000 });
    await codeOf(harness.within(4_000, pending));
    expect(harness.broker(1).connections).toBeGreaterThan(1);
  });

  it('does not let a long poll on one connection block another connection', async () => {
    const cluster = harness.start();
    await cluster.refresh();
    harness.broker(1).on(ListGroups, () => 'silence');
    const parked = codeOf(cluster.request(node(1), ListGroups, {}, { connectionName: 'long-poll' }));
    expect(await codeOf(cluster.request(node(1), Heartbeat, HEARTBEAT))).toBe('no error');
    cluster.closeConnections('long-poll');
    expect(await parked).toBe('DISCONNECTED');
  });

  it('reopens a named connection after it was closed', async () => {
    const cluster = harness.start();
    await cluster.refresh();
    cluster.closeConnections('mine');
    expect(await codeOf(cluster.request(node(1), Heartbeat, HEARTBEAT, { connectionName: 'mine' }))).toBe('no error');
    expect(harness.broker(1).connections).toBe(2);
  });

  it('rejects requests beyond maxQueuedRequests', async () => {
    const cluster = harness.start(1, { maxQueuedRequests: 2 });
    const codes = Array.from({ length: 3 }, () => codeOf(cluster.request(ANYONE, Heartbeat, HEARTBEAT)));
    expect(await Promise.all(codes)).toEqual(['no error', 'no error', 'OVERLOADED']);
  });

  it('respects maxInFlightRequests and sends the rest as responses arrive', async () => {
    let most = 0;
    let open = 0;
    const requestSent = (): void => void (most = Math.max(most, ++open));
    const cluster = harness.start(1, {
      maxInFlightRequests: 2,
      observer: { requestSent, responseReceived: () => void (open -= 1) },
    });
    await Promise.all(Array.from({ length: 6 }, () => cluster.request(ANYONE, Heartbeat, HEARTBEAT)));
    expect(most).toBe(2);
    expect(harness.broker(1).count(Heartbeat)).toBe(6);
  });

  it('stops waiting when the caller aborts', async () => {
    const cluster = harness.start();
    await cluster.refresh();
    harness.broker(1).on(Heartbeat, () => 'silence');
    const given = new AbortController();
    const pending = codeOf(cluster.request(node(1), Heartbeat, HEARTBEAT, { signal: given.signal }));
    given.abort();
    expect(await pending).toBe('ABORTED');
    expect(await codeOf(cluster.request(node(1), Heartbeat, HEARTBEAT, { signal: given.signal }))).toBe('ABORTED');
  });

  it('never invokes the callback synchronously inside send', async () => {
    const cluster = harness.start();
    await cluster.refresh();
    const ends: string[] = [];
    const send = (nodeId: number): void => {
      let isInside = true;
      cluster.send(nodeId, Heartbeat, HEARTBEAT, {}, (error) => {
        ends.push(`${isInside ? 'inside' : 'later'} ${(error as KafkaError | undefined)?.code ?? 'completed'}`);
      });
      isInside = false;
    };
    send(9);
    send(1);
    await drainEventLoop();
    await harness.closeClients();
    send(1);
    await drainEventLoop();
    expect(ends).toEqual(['later UNREACHABLE', 'later completed', 'later CLOSED']);
  });

  it('completes an acks=0 request once it is written', async () => {
    const cluster = harness.start();
    await cluster.refresh();
    const ends: unknown[] = [];
    const body = { transactionalId: null, acks: 0, timeoutMs: 1_000, topicData: [] };
    cluster.send(1, Produce, body, { noResponse: true }, (error, response) => void ends.push(error, response));
    await drainEventLoop();
    expect(ends).toEqual([undefined, undefined]);
    expect(await codeOf(cluster.request(node(1), Heartbeat, HEARTBEAT))).toBe('no error');
    expect(harness.broker(1).count(Produce)).toBe(1);
  });

  it('fails everything with CLOSED on close, even while connecting', async () => {
    const cluster = harness.start();
    harness.broker(1).on(ApiVersions, () => 'silence');
    const codes = [
      codeOf(cluster.request(ANYONE, Heartbeat, HEARTBEAT)),
      codeOf(cluster.refresh()),
      codeOf(cluster.topic('t')),
    ];
    await drainEventLoop();
    cluster.close();
    expect(await Promise.all(codes)).toEqual(['CLOSED', 'CLOSED', 'CLOSED']);
    expect(await codeOf(cluster.request(ANYONE, Heartbeat, HEARTBEAT))).toBe('CLOSED');
  });
});

describe('requestWithRetries', () => {
  it('retries retriable codes and rejects with the last error at the deadline', async () => {
    const cluster = harness.start();
    harness.broker(1).on(Heartbeat, () => ({ ...OK, errorCode: 14 }));
    const pending = cluster.requestWithRetries(ANYONE, Heartbeat, HEARTBEAT, {
      timeoutMs: 3_000,
      codeOf: ({ errorCode }) => errorCode,
    });
    expect(await codeOf(harness.within(4_000, pending))).toBe('COORDINATOR_LOAD_IN_PROGRESS');
    expect(harness.broker(1).count(Heartbeat)).toBeGreaterThan(3);
    expect(harness.broker(1).count(Heartbeat)).toBeLessThan(12);
  });

  it('returns non-retriable codes to the caller', async () => {
    const cluster = harness.start();
    harness.broker(1).on(Heartbeat, () => ({ ...OK, errorCode: 25 }));
    const { body } = await cluster.requestWithRetries(ANYONE, Heartbeat, HEARTBEAT, {
      codeOf: ({ errorCode }) => errorCode,
    });
    expect(body.errorCode).toBe(25);
  });

  it('tries another broker after a retriable code', async () => {
    const cluster = harness.start(2);
    await cluster.refresh();
    await cluster.request(node(1), Heartbeat, HEARTBEAT); // Broker 1 is now connected and therefore preferred.
    for (const one of harness.brokers.brokers) {
      one.on(Heartbeat, () => ({ ...OK, errorCode: one.nodeId === 1 ? 7 : 0 }));
    }
    const codes = { codeOf: ({ errorCode }: { readonly errorCode: number }) => errorCode };
    expect((await harness.within(5_000, cluster.requestWithRetries(ANYONE, Heartbeat, HEARTBEAT, codes))).nodeId).toBe(
      2,
    );
    expect(harness.broker(1).count(Heartbeat)).toBe(2);
  });

  it('retries after a lost connection', async () => {
    const cluster = harness.start();
    let requests = 0;
    harness.broker(1).on(Heartbeat, () => (++requests < 3 ? 'hang up' : OK));
    expect(await codeOf(harness.within(5_000, cluster.requestWithRetries(ANYONE, Heartbeat, HEARTBEAT, {})))).toBe(
      'no error',
    );
  });

  it('rediscovers the controller', async () => {
    const cluster = harness.start(2);
    let controller = 1;
    for (const one of harness.brokers.brokers) {
      one.on(Metadata, (body) => ({ ...harness.brokers.metadata(body), controllerId: controller }));
      one.on(CreateTopics, () => ({ throttleTimeMs: 0, topics: [topicResult(one.nodeId === controller ? 0 : 41)] }));
    }
    await cluster.refresh();
    controller = 2;
    const response = await harness.within(
      5_000,
      cluster.requestWithRetries(
        { kind: 'controller' },
        CreateTopics,
        { topics: [], timeoutMs: 1 },
        {
          codeOf: ({ topics }) => topics[0]!.errorCode,
        },
      ),
    );
    expect(response.nodeId).toBe(2);
  });

  const topicResult = (errorCode: number) => ({ name: 't', topicId: ZERO_UUID, errorCode, errorMessage: null });
});
