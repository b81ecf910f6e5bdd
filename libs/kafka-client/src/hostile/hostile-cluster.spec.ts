import { afterEach, describe, expect, it } from '@jest/globals';
import {
  ApiVersions,
  FindCoordinator,
  Heartbeat,
  Metadata,
  SaslAuthenticate,
  SaslHandshake,
  encodeResponse,
  errorCode,
} from '@trunkline/kafka-protocol';
import { concatBytes } from '@trunkline/kernel';
import { HostileHarness, NO_LEAKS, drainEventLoop } from '../../test/hostile-harness.js';

const OK = { throttleTimeMs: 0, errorCode: 0 };
const HEARTBEAT = { groupId: 'g', generationId: 1, memberId: 'm' };
const NODE = { kind: 'node', nodeId: 1 } as const;
const GROUP = { kind: 'coordinator', type: 'group', key: 'g' } as const;
const NOT_COORDINATOR = errorCode('NOT_COORDINATOR');

let harness: HostileHarness;

afterEach(async () => {
  expect(await harness.leaks()).toEqual(NO_LEAKS);
});

function heartbeatWith(heartbeat: Uint8Array) {
  harness.broker().on(Heartbeat, () => heartbeat);
  return harness.client.cluster.request(NODE, Heartbeat, HEARTBEAT, { timeoutMs: 2_000 });
}

describe('a hostile broker: frames', () => {
  const response = (correlationId: number): Uint8Array => concatBytes(encodeResponse(Heartbeat, 4, correlationId, OK));

  it.each([
    ['a negative size', Uint8Array.of(255, 255, 255, 255), 'PROTOCOL_VIOLATION'],
    ['a size without a correlation id', Uint8Array.of(0, 0, 0, 3, 0, 0, 0), 'PROTOCOL_VIOLATION'],
    ['a size above the limit', Uint8Array.of(0x7f, 0, 0, 0), 'PROTOCOL_VIOLATION'],
    ['a truncated response', response(0).subarray(0, 7), 'TIMED_OUT'],
    ['nothing', new Uint8Array(0), 'TIMED_OUT'],
  ])('%s ends the request in time', async (_what, bytes, code) => {
    harness = new HostileHarness();
    await harness.client.connect();
    expect(await harness.outcome(heartbeatWith(bytes), 3_000)).toBe(code);
  });

  it('a response trickling in at one byte per second fails at the deadline', async () => {
    harness = new HostileHarness();
    await harness.client.connect();
    harness.broker().on(Heartbeat, (_body, version, correlationId) => {
      const bytes = concatBytes(encodeResponse(Heartbeat, version, correlationId, OK));
      let at = 0;
      const drip = (): void => {
        harness.broker().say(bytes.subarray(at, ++at));
        if (at < bytes.length) harness.clock.after(1_000, drip);
      };
      drip();
      return 'silence';
    });
    const pending = harness.client.cluster.request(NODE, Heartbeat, HEARTBEAT, { timeoutMs: 2_000 });
    expect(await harness.outcome(pending, 3_000)).toBe('TIMED_OUT');
    await harness.run(30_000);
  });

  it('a duplicate response closes the connection, and the next request uses a new one', async () => {
    harness = new HostileHarness();
    await harness.client.connect();
    harness.broker().on(Heartbeat, (_body, version, correlationId) => {
      const bytes = concatBytes(encodeResponse(Heartbeat, version, correlationId, OK));
      return concatBytes([bytes, bytes]);
    });
    const { cluster } = harness.client;
    expect(await harness.outcome(cluster.request(NODE, Heartbeat, HEARTBEAT), 3_000)).toMatchObject({ nodeId: 1 });
    await drainEventLoop();
    expect(await harness.outcome(cluster.request(NODE, Heartbeat, HEARTBEAT), 3_000)).toMatchObject({ nodeId: 1 });
    expect(harness.broker().connections).toBe(2);
  });

  it('a connection that drops after each request is reopened with backoff', async () => {
    harness = new HostileHarness();
    await harness.client.connect();
    harness.broker().on(Heartbeat, () => 'hang up');
    const { cluster } = harness.client;
    const pending = cluster.requestWithRetries(NODE, Heartbeat, HEARTBEAT, { timeoutMs: 10_000 });
    expect(await harness.outcome(pending, 11_000)).toBe('DISCONNECTED');
    expect(harness.count(Heartbeat)).toBeLessThan(30);
  });
});

describe('a hostile broker: ApiVersions', () => {
  const speaking = (apiKeys: readonly { apiKey: number; minVersion: number; maxVersion: number }[]): void => {
    harness = new HostileHarness();
    harness.broker().on(ApiVersions, () => ({ errorCode: 0, apiKeys }));
  };

  it('that advertises every possible version gets requests in versions that exist', async () => {
    speaking([3, 12, 18].map((apiKey) => ({ apiKey, minVersion: -32_768, maxVersion: 32_767 })));
    harness.broker().on(Heartbeat, () => OK);
    await harness.client.connect();
    expect(await harness.outcome(harness.client.cluster.request(NODE, Heartbeat, HEARTBEAT), 2_000)).toMatchObject({
      version: 4,
    });
  });

  it.each([
    ['none', []],
    ['inverted ranges', [{ apiKey: 3, minVersion: 9, maxVersion: 2 }]],
    ['negative versions', [{ apiKey: 3, minVersion: -9, maxVersion: -1 }]],
    ['only far-future versions', [{ apiKey: 3, minVersion: 30_000, maxVersion: 32_767 }]],
  ])('that advertises %s fails with a reason, in time and without a busy loop', async (_what, apiKeys) => {
    speaking(apiKeys);
    expect(await harness.outcome(harness.client.connect(), 60_000)).toBe('UNSUPPORTED_BROKER');
    expect(harness.heard.length).toBeLessThan(30);
  });

  it('that keeps rejecting its own version is abandoned', async () => {
    harness = new HostileHarness();
    const apiKeys = [{ apiKey: ApiVersions.key, minVersion: 0, maxVersion: 3 }];
    harness.broker().on(ApiVersions, () => ({ errorCode: errorCode('UNSUPPORTED_VERSION'), apiKeys }));
    expect(await harness.outcome(harness.client.connect(), 60_000)).not.toBe('hangs');
    expect(harness.heard.length).toBeLessThan(100);
  });
});

describe('a hostile broker: metadata', () => {
  it('that exceeds maxResponseBytes is rejected before it is read', async () => {
    harness = new HostileHarness(1, { maxResponseBytes: 100_000 });
    const topics = Array.from({ length: 10_000 }, (_, at) => ({
      errorCode: 0,
      name: `topic-${at}`,
      isInternal: false,
      partitions: [],
    }));
    harness.broker().on(Metadata, () => ({ brokers: [], clusterId: null, controllerId: 1, topics }));
    expect(await harness.outcome(harness.client.connect(), 60_000)).toBe('PROTOCOL_VIOLATION');
    expect(harness.count(Metadata)).toBeLessThan(30);
  });

  it('that would exceed maxDecodedBytes is rejected', async () => {
    harness = new HostileHarness(1, { maxDecodedBytes: 100_000 });
    const brokers = Array.from({ length: 20_000 }, (_, nodeId) => ({ nodeId, host: '', port: 1 }));
    harness.broker().on(Metadata, () => ({ brokers, clusterId: null, controllerId: 1, topics: [] }));
    expect(await harness.outcome(harness.client.connect(), 60_000)).toBe('PROTOCOL_VIOLATION');
  });

  it('of 20,000 brokers does not make the client connect to them', async () => {
    harness = new HostileHarness();
    const others = Array.from({ length: 20_000 }, (_, at) => ({ nodeId: at + 2, host: `10.1.0.${at}`, port: 9092 }));
    const brokers = [{ nodeId: 1, host: '10.0.0.1', port: 9092 }, ...others];
    harness.broker().on(Metadata, () => ({ brokers, clusterId: null, controllerId: 1, topics: [] }));
    await harness.client.connect();
    await harness.run(1_000);
    expect(harness.brokers.dialled.length).toBeLessThan(5);
  });

  it('that always fails is retried with backoff', async () => {
    harness = new HostileHarness();
    await harness.client.connect();
    harness.broker().on(Metadata, () => 'hang up');
    const looking = harness.outcome(harness.client.cluster.refresh(), 30_000);
    expect(await looking).not.toBe('hangs');
    expect(harness.count(Metadata)).toBeLessThan(60);
  });
});

describe('a hostile broker: coordinators', () => {
  it('that keep redirecting to each other are retried with backoff until the deadline', async () => {
    harness = new HostileHarness(2);
    for (const nodeId of [1, 2]) {
      harness.broker(nodeId).on(FindCoordinator, (request) => harness.coordinator(request, 3 - nodeId));
      harness.broker(nodeId).on(Heartbeat, () => ({ ...OK, errorCode: NOT_COORDINATOR }));
    }
    const { cluster } = harness.client;
    const pending = cluster.requestWithRetries(GROUP, Heartbeat, HEARTBEAT, {
      timeoutMs: 10_000,
      codeOf: (body) => body.errorCode,
    });
    expect(await harness.outcome(pending, 12_000)).toBe('NOT_COORDINATOR');
    expect(harness.count(Heartbeat)).toBeLessThan(30);
    expect(harness.count(FindCoordinator)).toBeLessThan(30);
  });

  it('that do not exist are looked up with backoff', async () => {
    harness = new HostileHarness();
    const bogus = { nodeId: 99, host: '', port: -1, errorCode: 0, errorMessage: null };
    harness.broker().on(FindCoordinator, ({ coordinatorKeys }) => ({
      coordinators: coordinatorKeys.map((key) => ({ ...bogus, key })),
    }));
    const pending = harness.client.cluster.request(GROUP, Heartbeat, HEARTBEAT, { timeoutMs: 5_000 });
    expect(await harness.outcome(pending, 7_000)).toBe('UNREACHABLE');
    expect(harness.count(FindCoordinator)).toBeLessThan(30);
    expect(harness.brokers.dialled.length).toBeLessThan(60);
  });

  it('with a throttle time of years delay a request by at most maxThrottleMs', async () => {
    harness = new HostileHarness(1, { maxThrottleMs: 2_000 });
    harness.broker().on(Heartbeat, () => ({ ...OK, throttleTimeMs: 2_147_483_647 }));
    const { cluster } = harness.client;
    for (let time = 0; time < 3; time++) {
      expect(await harness.outcome(cluster.request(GROUP, Heartbeat, HEARTBEAT), 5_000)).toMatchObject({ nodeId: 1 });
    }
  });
});

describe('a hostile broker: sessions', () => {
  const sasl = { mechanism: 'PLAIN', username: 'u', password: 'p' } as const;

  it.each([1n, 5n, -1n, 2n ** 63n - 1n])(
    'of %s ms do not cause endless re-authentication',
    async (sessionLifetimeMs) => {
      harness = new HostileHarness(1, { sasl });
      harness.broker().on(SaslHandshake, () => ({ errorCode: 0, mechanisms: ['PLAIN'] }));
      harness.broker().on(SaslAuthenticate, () => ({
        errorCode: 0,
        errorMessage: null,
        authBytes: new Uint8Array(0),
        sessionLifetimeMs,
      }));
      await harness.outcome(harness.client.connect(), 1_000);
      await harness.run(10_000);
      expect(harness.count(SaslAuthenticate)).toBeLessThan(30);
    },
  );
});
