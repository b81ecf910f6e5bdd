import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { Heartbeat, Metadata } from '@trunkline/kafka-protocol';
import { ANYONE, HEARTBEAT, OK, codeOf, node, ScriptedHarness, drainEventLoop } from '../../test/scripted-harness.js';

let harness: ScriptedHarness;

beforeEach(() => {
  harness = new ScriptedHarness();
});

afterEach(() => harness.end());

/** Puts this throttle time in the next heartbeat response only. */
function throttleOnce(nodeId: number, throttleTimeMs: number): void {
  let log = 0;
  harness.broker(nodeId).on(Heartbeat, () => ({ errorCode: 0, throttleTimeMs: log++ === 0 ? throttleTimeMs : 0 }));
}

describe('a throttling broker (KIP-219)', () => {
  it('receives nothing on that connection until the throttle ends, then the queued requests in order', async () => {
    const cluster = harness.start();
    await cluster.refresh();
    throttleOnce(1, 500);
    await cluster.request(node(1), Heartbeat, HEARTBEAT);
    const waiting = ['a', 'b'].map((memberId) => cluster.request(node(1), Heartbeat, { ...HEARTBEAT, memberId }));
    harness.clock.advance(499);
    await drainEventLoop();
    expect(harness.broker(1).count(Heartbeat)).toBe(1);
    harness.clock.advance(1);
    await Promise.all(waiting);
    const heartbeats = harness.broker(1).heard.filter(({ api }) => api === 'Heartbeat');
    expect(heartbeats.map(({ body }) => Reflect.get(body as object, 'memberId'))).toEqual(['m', 'a', 'b']);
  });

  it('does not block its other connections or other brokers', async () => {
    const cluster = harness.start(2);
    throttleOnce(1, 5_000);
    await cluster.refresh();
    await cluster.request(node(1), Heartbeat, HEARTBEAT);
    expect(await codeOf(cluster.request(node(1), Heartbeat, HEARTBEAT, { connectionName: 'another' }))).toBe(
      'no error',
    );
    expect(await codeOf(cluster.request(node(2), Heartbeat, HEARTBEAT))).toBe('no error');
  });

  it('is avoided for requests that any broker can serve', async () => {
    const cluster = harness.start(2);
    throttleOnce(1, 5_000);
    await cluster.refresh();
    await cluster.request(node(1), Heartbeat, HEARTBEAT);
    const before = harness.broker(1).count(Metadata);
    for (let at = 0; at < 5; at++) await cluster.request(ANYONE, Metadata, { topics: [] });
    expect(harness.broker(1).count(Metadata)).toBe(before);
  });

  it("does not extend a request's deadline, and the timeout error names the throttle", async () => {
    const cluster = harness.start();
    await cluster.refresh();
    throttleOnce(1, 5_000);
    await cluster.request(node(1), Heartbeat, HEARTBEAT);
    const late = cluster.request(node(1), Heartbeat, HEARTBEAT, { timeoutMs: 1_000 });
    await expect(harness.within(2_000, late)).rejects.toMatchObject({
      code: 'TIMED_OUT',
      message: expect.stringMatching(
        /is throttling this client \(quota exceeded\); reduce the request rate/,
      ) as unknown,
    });
    expect(harness.broker(1).count(Heartbeat)).toBe(1);
  });

  it('blocks the client for at most maxThrottleMs', async () => {
    const cluster = harness.start(1, { maxThrottleMs: 2_000 });
    await cluster.refresh();
    harness.broker(1).on(Heartbeat, () => ({ errorCode: 0, throttleTimeMs: 2 ** 31 - 1 }));
    for (let at = 0; at < 3; at++) await harness.within(2_100, cluster.request(node(1), Heartbeat, HEARTBEAT));
    expect(harness.broker(1).count(Heartbeat)).toBe(3);
  });

  it('is not reconnected to before the throttle ends', async () => {
    const cluster = harness.start();
    await cluster.refresh();
    throttleOnce(1, 5_000);
    await cluster.request(node(1), Heartbeat, HEARTBEAT);
    harness.broker(1).hangUp();
    await drainEventLoop();
    const again = cluster.request(node(1), Heartbeat, HEARTBEAT);
    harness.clock.advance(4_900);
    await drainEventLoop();
    expect(harness.broker(1).count(Heartbeat)).toBe(1);
    expect(await codeOf(harness.within(1_000, again))).toBe('no error');
  });
});

describe('an idle connection', () => {
  it('is closed gracefully after connectionsMaxIdleMs and reopened on demand', async () => {
    const log: string[] = [];
    const observer = {
      connected: (_: number, name: string) => void log.push(`opened ${name}`),
      disconnected: (_: number, name: string, reason: Error) => void log.push(`closed ${name}: ${reason.message}`),
    };
    const cluster = harness.start(1, { connectionsMaxIdleMs: 10_000, observer });
    await cluster.request(node(-1), Heartbeat, HEARTBEAT, { connectionName: 'seldom' });
    harness.clock.advance(9_999);
    await drainEventLoop();
    expect(harness.broker(1).open).toBe(1);
    harness.clock.advance(1);
    await drainEventLoop();
    expect(harness.broker(1).open).toBe(0);
    await cluster.request(node(-1), Heartbeat, HEARTBEAT, { connectionName: 'seldom' });
    expect(log).toEqual([
      'opened seldom',
      expect.stringMatching(/^closed seldom: .*the connection was idle for 10000 ms/),
      'opened seldom',
    ]);
  });

  it('does not trigger a metadata refresh when it is closed', async () => {
    const cluster = harness.start(1, { connectionsMaxIdleMs: 10_000 });
    await cluster.request(node(-1), Heartbeat, HEARTBEAT);
    harness.clock.advance(30_000);
    await drainEventLoop();
    expect(harness.broker(1).open).toBe(0);
    expect(harness.broker(1).count(Metadata)).toBe(0);
    expect(harness.clock.pending).toBe(0);
  });

  it('stays open while it is used', async () => {
    const cluster = harness.start(1, { connectionsMaxIdleMs: 10_000 });
    for (let at = 0; at < 5; at++) {
      await cluster.request(node(-1), Heartbeat, HEARTBEAT);
      harness.clock.advance(9_000);
      await drainEventLoop();
    }
    expect(harness.broker(1).connections).toBe(1);
  });

  it('stays open while a response is pending', async () => {
    const cluster = harness.start(1, { connectionsMaxIdleMs: 1_000 });
    harness.broker(1).on(Heartbeat, () => 'silence');
    const parked = codeOf(cluster.request(node(-1), Heartbeat, HEARTBEAT, { timeoutMs: 4_000 }));
    await drainEventLoop();
    await harness.within(3_100, new Promise<void>((resolve) => harness.clock.after(3_000, resolve)));
    expect(harness.broker(1).open).toBe(1);
    harness.clock.advance(1_000);
    expect(await parked).toBe('TIMED_OUT');
    harness.broker(1).on(Heartbeat, () => OK);
  });
});
