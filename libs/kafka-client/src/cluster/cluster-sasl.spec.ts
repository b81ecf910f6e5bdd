import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { Heartbeat, ListGroups, SaslAuthenticate, SaslHandshake } from '@trunkline/kafka-protocol';
import { ANYONE, HEARTBEAT, codeOf, node, OK, ScriptedHarness, drainEventLoop } from '../../test/scripted-harness.js';

let harness: ScriptedHarness;

beforeEach(() => {
  harness = new ScriptedHarness();
});

afterEach(() => harness.end());

describe('SASL', () => {
  const sasl = { mechanism: 'PLAIN', username: 'alice', password: 'secret' } as const;

  function authenticates(lifetimeMs = 0): void {
    harness.broker(1).on(SaslHandshake, () => ({ errorCode: 0, mechanisms: ['PLAIN'] }));
    harness.broker(1).on(SaslAuthenticate, () => ({
      errorCode: 0,
      errorMessage: null,
      authBytes: new Uint8Array(0),
      sessionLifetimeMs: BigInt(lifetimeMs),
    }));
  }

  it('completes before any other request', async () => {
    const cluster = harness.start(1, { sasl });
    authenticates();
    await cluster.request(ANYONE, Heartbeat, HEARTBEAT);
    expect(harness.broker(1).heard.map(({ api }) => api)).toEqual([
      'ApiVersions',
      'SaslHandshake',
      'SaslAuthenticate',
      'Heartbeat',
    ]);
  });

  it('is not retried after a rejection', async () => {
    const cluster = harness.start(1, { sasl });
    authenticates();
    harness.broker(1).on(SaslAuthenticate, () => ({
      errorCode: 58,
      errorMessage: 'no such user',
      authBytes: new Uint8Array(0),
    }));
    await expect(cluster.refresh()).rejects.toThrow(/SASL_AUTHENTICATION_FAILED.*no such user/);
    expect(harness.broker(1).connections).toBe(1);
  });

  it('names the mechanisms that the broker supports', async () => {
    const cluster = harness.start(1, { sasl });
    harness.broker(1).on(SaslHandshake, () => ({ errorCode: 33, mechanisms: ['SCRAM-SHA-256'] }));
    await expect(cluster.refresh()).rejects.toThrow(/UNSUPPORTED_SASL_MECHANISM.*SCRAM-SHA-256/);
  });

  it('re-authenticates before the session expires and holds other requests meanwhile', async () => {
    const cluster = harness.start(1, { sasl });
    authenticates(10_000);
    await cluster.refresh();
    let release: () => void = () => {};
    harness.broker(1).on(SaslHandshake, () => {
      release = () =>
        void (cluster.request(node(1), Heartbeat, HEARTBEAT), cluster.request(node(1), ListGroups, {}).catch(() => {}));
      release();
      return { errorCode: 0, mechanisms: ['PLAIN'] };
    });
    harness.broker(1).on(ListGroups, () => ({ errorCode: 0, groups: [] }));
    harness.clock.advance(9_600);
    await drainEventLoop();
    expect(
      harness
        .broker(1)
        .heard.map(({ api }) => api)
        .slice(-4),
    ).toEqual(['SaslHandshake', 'SaslAuthenticate', 'Heartbeat', 'ListGroups']);
    expect(harness.broker(1).connections).toBe(1);
  });

  it('re-authenticates after an in-flight request without losing its response', async () => {
    const cluster = harness.start(1, { sasl });
    authenticates(10_000);
    await cluster.refresh();
    const broker = harness.broker(1);
    broker.on(Heartbeat, () => {
      harness.clock.advance(9_600); // Re-authentication becomes due between the request and its response.
      return OK;
    });
    expect((await cluster.request(node(1), Heartbeat, HEARTBEAT)).body).toMatchObject(OK);
    await drainEventLoop();
    expect(broker.heard.map(({ api }) => api).slice(-3)).toEqual(['Heartbeat', 'SaslHandshake', 'SaslAuthenticate']);
    const used = [...new Set(broker.heard.map(({ connection }) => connection))];
    expect({ used, open: broker.open }).toEqual({ used: [1], open: 1 });
  });

  it('closes the connection if re-authentication fails', async () => {
    const cluster = harness.start(1, { sasl });
    authenticates(10_000);
    await cluster.refresh();
    harness
      .broker(1)
      .on(SaslAuthenticate, () => ({ errorCode: 58, errorMessage: 'gone', authBytes: new Uint8Array(0) }));
    harness.clock.advance(9_600);
    await drainEventLoop();
    expect(harness.broker(1).open).toBe(0);
  });

  it('waits at most connectTimeoutMs for a token', async () => {
    const token = (): Promise<never> => new Promise(() => {});
    const cluster = harness.start(1, { sasl: { mechanism: 'OAUTHBEARER', token }, connectTimeoutMs: 300 });
    harness.broker(1).on(SaslHandshake, () => ({ errorCode: 0, mechanisms: ['OAUTHBEARER'] }));
    expect(
      await codeOf(harness.within(3_000, cluster.request(ANYONE, Heartbeat, HEARTBEAT, { timeoutMs: 1_000 }))),
    ).not.toBe('no error');
    expect(harness.broker(1).connections).toBeGreaterThan(1);
  });
});
