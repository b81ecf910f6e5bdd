import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { ZERO_UUID } from '@trunkline/kernel';
import { Heartbeat, Metadata } from '@trunkline/kafka-protocol';
import { ScriptedCluster } from '@trunkline/test-support';
import { ANYONE, HEARTBEAT, codeOf, node, OK, ScriptedHarness, drainEventLoop } from '../../test/scripted-harness.js';

let harness: ScriptedHarness;

beforeEach(() => {
  harness = new ScriptedHarness();
});

afterEach(() => harness.end());

describe('bootstrapping', () => {
  it('tries the bootstrap addresses until one responds', async () => {
    const cluster = harness.start(3);
    harness.broker(1).isDown = harness.broker(2).isDown = true;
    await harness.within(5_000, cluster.refresh());
    expect([...cluster.image.brokers.keys()]).toEqual([1, 2, 3]);
    expect(cluster.image.clusterId).toBe('scripted');
  });

  it('fails after requestTimeoutMs and names the unreachable address', async () => {
    const cluster = harness.start(1, { requestTimeoutMs: 2_000 });
    harness.broker(1).isDown = true;
    const pending = cluster.refresh();
    expect(await codeOf(harness.within(3_000, pending))).toBe('UNREACHABLE');
    await expect(pending).rejects.toThrow(/10\.0\.0\.1:9092/);
  });

  it('waits for a broker that disconnects until it has loaded its ACLs', async () => {
    const cluster = harness.start();
    let requests = 0;
    harness.broker(1).on(Metadata, (body) => (++requests <= 12 ? 'hang up' : harness.brokers.metadata(body)));
    await harness.within(30_000, cluster.refresh());
    expect(cluster.image.clusterId).toBe('scripted');
  });

  it('backs off between connection attempts', async () => {
    const cluster = harness.start(1, { requestTimeoutMs: 10_000 });
    harness.broker(1).isDown = true;
    await codeOf(harness.within(20_000, cluster.refresh()));
    expect(harness.brokers.dialled.length).toBeGreaterThan(5);
    expect(harness.brokers.dialled.length).toBeLessThan(25);
  });

  it('reuses the bootstrap connection if its address belongs to a broker', async () => {
    const cluster = harness.start();
    await cluster.refresh();
    await cluster.request(node(1), Heartbeat, HEARTBEAT);
    expect(harness.broker(1).connections).toBe(1);
  });

  it('closes the bootstrap connection if its address does not belong to a broker', async () => {
    harness.brokers = new ScriptedCluster(2);
    harness.brokers.named = [2];
    const cluster = harness.connect({ bootstrap: '10.0.0.1:9092' });
    await cluster.refresh();
    await harness.within(1_000, cluster.refresh());
    await drainEventLoop();
    expect([harness.broker(1).open, harness.broker(2).open]).toEqual([0, 1]);
  });

  it('bootstraps again if no known broker is reachable (KIP-899)', async () => {
    harness.brokers = new ScriptedCluster(2);
    harness.brokers.named = [2];
    const cluster = harness.connect({ bootstrap: '10.0.0.1:9092' });
    await cluster.refresh();
    await harness.within(1_000, cluster.refresh());
    harness.broker(2).isDown = true;
    harness.broker(2).hangUp();
    harness.brokers.named = [1];
    await drainEventLoop();
    await harness.within(5_000, cluster.refresh());
    expect([...cluster.image.brokers.keys()]).toEqual([1]);
  });

  it('does not bootstrap again if the recovery strategy is none', async () => {
    harness.brokers = new ScriptedCluster(2);
    harness.brokers.named = [2];
    const cluster = harness.connect({
      bootstrap: '10.0.0.1:9092',
      metadataRecoveryStrategy: 'none',
      requestTimeoutMs: 2_000,
    });
    await cluster.refresh();
    await harness.within(1_000, cluster.refresh());
    harness.broker(2).isDown = true;
    harness.broker(2).hangUp();
    expect(await codeOf(harness.within(5_000, cluster.refresh()))).toBe('UNREACHABLE');
  });

  it('bootstraps again on REBOOTSTRAP_REQUIRED (KIP-1102)', async () => {
    harness.brokers = new ScriptedCluster(2);
    harness.brokers.named = [2];
    const cluster = harness.connect({ bootstrap: '10.0.0.1:9092' });
    await cluster.refresh();
    harness.broker(2).on(Metadata, () => ({ brokers: [], topics: [], errorCode: 129 }));
    harness.brokers.named = [1];
    await harness.within(5_000, cluster.refresh());
    expect([...cluster.image.brokers.keys()]).toEqual([1]);
  });

  it('follows a broker to another address', async () => {
    const cluster = harness.start(2);
    await cluster.refresh();
    await cluster.request(node(2), Heartbeat, HEARTBEAT);
    harness.broker(1).on(Metadata, (body) => {
      const reported = harness.brokers.metadata(body);
      return {
        ...reported,
        brokers: reported.brokers.map((one) => ({ ...one, ...(one.nodeId === 2 && { host: '10.0.0.1' }) })),
      };
    });
    harness.broker(2).on(Metadata, () => 'silence');
    await harness.within(60_000, cluster.refresh());
    await harness.within(1_000, cluster.request(node(2), Heartbeat, HEARTBEAT));
    expect(harness.broker(1).count(Heartbeat)).toBe(1);
  });
});

describe('a hostile broker', () => {
  for (const [what, bytes] of [
    ['a size of 2 GiB', Uint8Array.of(127, 255, 255, 255)],
    ['a wrong correlation id', Uint8Array.of(0, 0, 0, 8, 0, 0, 99, 99, 0, 0, 0, 0)],
    ['HTTP', new TextEncoder().encode('HTTP/1.1 400 Bad Request\r\n\r\n')],
  ] as const)
    it(`is disconnected after ${what}, and the next request uses a new connection`, async () => {
      const cluster = harness.start();
      await cluster.refresh();
      harness.broker(1).on(Heartbeat, () => bytes);
      expect(await codeOf(cluster.request(node(1), Heartbeat, HEARTBEAT))).toBe('PROTOCOL_VIOLATION');
      harness.broker(1).on(Heartbeat, () => OK);
      expect(await codeOf(harness.within(1_000, cluster.request(node(1), Heartbeat, HEARTBEAT)))).toBe('no error');
    });

  it('is disconnected after an unsolicited response', async () => {
    const cluster = harness.start();
    await cluster.request(ANYONE, Heartbeat, HEARTBEAT);
    harness.broker(1).say(Uint8Array.of(0, 0, 0, 4, 0, 0, 0, 0));
    await drainEventLoop();
    expect(harness.broker(1).open).toBe(0);
  });

  it('that lists no brokers neither changes the metadata nor makes a topic count as missing', async () => {
    const cluster = harness.start(1, { requestTimeoutMs: 1_000 });
    await cluster.refresh();
    harness.broker(1).on(Metadata, () => ({ brokers: [], clusterId: null, controllerId: -1, topics: [] }));
    expect(await codeOf(harness.within(2_000, cluster.topic('t')))).toBe('UNREACHABLE');
    expect(cluster.image.brokers.size).toBe(1);
  });

  it('cannot add unrequested topics to the metadata', async () => {
    const cluster = harness.start();
    const topics = [{ name: 'unasked', leaders: [{ leader: 1, epoch: 1 }] }];
    harness.brokers.topics = topics;
    harness
      .broker(1)
      .on(Metadata, (body) => harness.brokers.metadata({ ...body, topics: [{ name: 'unasked', topicId: ZERO_UUID }] }));
    expect(await cluster.topic('asked')).toBeUndefined();
    expect(cluster.image.topics.size).toBe(0);
  });

  it('that advertises invalid addresses causes UNREACHABLE', async () => {
    const cluster = harness.start(1, { requestTimeoutMs: 1_000 });
    const bogus = { brokers: [{ nodeId: 5, host: '', port: -7 }], controllerId: 5, topics: [] };
    harness.broker(1).on(Metadata, () => bogus);
    await cluster.refresh();
    expect(await codeOf(harness.within(3_000, cluster.request(node(5), Heartbeat, HEARTBEAT)))).toBe('UNREACHABLE');
  });
});
