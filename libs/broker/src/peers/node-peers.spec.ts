import { describe, expect, it } from '@jest/globals';
import { type NodeId, nodeId } from '@trunkline/kernel';
import { nodeRandom } from '@trunkline/platform';
import {
  ApiVersions,
  BrokerHeartbeat,
  type Encodable,
  Fetch,
  Metadata,
  UnregisterBroker,
  errorCode,
} from '@trunkline/kafka-protocol';
import { ManualClock, ScriptedCluster, until } from '@trunkline/test-support';
import { NodePeers } from './node-peers.js';
import type { PeerLimits } from './peer-connection.js';
import { PeerGone, PeerSilent } from './peers.js';

const ONE = nodeId(1);
const TWO = nodeId(2);
const OPTIONS = { timeoutMs: 1_000, connectionName: 'test' };
const BEAT: Encodable<(typeof BrokerHeartbeat)['request']> = {
  brokerId: 9,
  currentMetadataOffset: 5n,
  wantFence: false,
  wantShutDown: false,
};

/** Node 9 sends requests to scripted nodes. */
class Fixture {
  readonly clock = new ManualClock();
  readonly cluster = new ScriptedCluster(2);
  readonly lost: string[] = [];
  readonly peers: NodePeers;
  readonly node = this.cluster.brokers[0]!;

  constructor(limits: Partial<PeerLimits> = {}) {
    const { clock, cluster } = this;
    this.peers = new NodePeers({
      nodeId: nodeId(9),
      network: cluster.network,
      clock,
      random: nodeRandom,
      addressOf: (id) => {
        const found = cluster.brokers.find((broker) => broker.nodeId === id);
        return found === undefined ? undefined : { host: found.host, port: found.port };
      },
      limits,
    });
    this.peers.onLost((id: NodeId, refused: boolean) => void this.lost.push(`${id}${refused ? ' refused' : ''}`));
    this.node.on(BrokerHeartbeat, ({ currentMetadataOffset }) => ({
      throttleTimeMs: Number(currentMetadataOffset),
      errorCode: 0,
      shouldShutDown: false,
    }));
  }

  beat(offset = 5n, connectionName = 'test'): Promise<number> {
    const request = { ...BEAT, currentMetadataOffset: offset };
    return this.peers
      .request(ONE, BrokerHeartbeat, request, { ...OPTIONS, connectionName })
      .then(({ throttleTimeMs }) => throttleTimeMs);
  }
}

describe('NodePeers', () => {
  it('uses one connection per node and name, and matches responses to requests', async () => {
    const fixture = new Fixture();
    expect(await Promise.all([1n, 2n, 3n].map((offset) => fixture.beat(offset)))).toEqual([1, 2, 3]);
    expect(fixture.node.connections).toBe(1);
    await fixture.beat(4n, 'other');
    expect(fixture.node.connections).toBe(2);
  });

  it('closes a connection after a response from another cluster', async () => {
    const fixture = new Fixture();
    fixture.node.on(BrokerHeartbeat, () => ({
      throttleTimeMs: 7,
      errorCode: errorCode('INCONSISTENT_CLUSTER_ID'),
      shouldShutDown: false,
    }));
    expect(await fixture.beat()).toBe(7);
    expect(fixture.lost).toEqual(['1']);
  });

  it('reads a response into the caller’s buffer, unless the request was aborted', async () => {
    const fixture = new Fixture();
    const given: Uint8Array[] = [];
    const into = (bytes: number): Uint8Array => given[given.push(new Uint8Array(bytes)) - 1]!;
    await fixture.peers.request(ONE, BrokerHeartbeat, { ...BEAT, currentMetadataOffset: 77n }, { ...OPTIONS, into });
    expect(given[0]).toContain(77);
    const giveUp = new AbortController();
    const requested = fixture.peers.request(ONE, BrokerHeartbeat, BEAT, { ...OPTIONS, into, signal: giveUp.signal });
    giveUp.abort();
    await expect(requested).rejects.toBeInstanceOf(PeerGone);
    await fixture.beat(); // Its response follows the aborted one.
    expect(given).toHaveLength(1);
  });

  it('uses the highest version that both nodes support', async () => {
    const fixture = new Fixture();
    fixture.node.on(ApiVersions, () => ({
      errorCode: 0,
      apiKeys: [{ apiKey: BrokerHeartbeat.key, minVersion: 0, maxVersion: 1 }],
    }));
    await fixture.beat();
    expect(fixture.node.heard.at(-1)).toMatchObject({ api: 'BrokerHeartbeat', version: 1 });
    await expect(fixture.peers.request(ONE, UnregisterBroker, { brokerId: 3 }, OPTIONS)).rejects.toMatchObject({
      code: 'UNSUPPORTED_VERSION',
    });
  });

  it('rejects with PeerGone when the connection is refused', async () => {
    const fixture = new Fixture();
    fixture.node.isDown = true;
    await expect(fixture.beat()).rejects.toMatchObject({ name: 'PeerGone', refused: true });
    expect(fixture.lost).toEqual(['1 refused']);
  });

  it('rejects with PeerGone when the address is unknown', async () => {
    const fixture = new Fixture();
    await expect(fixture.peers.request(nodeId(7), BrokerHeartbeat, BEAT, OPTIONS)).rejects.toBeInstanceOf(PeerGone);
  });

  it('backs off after a failed connection attempt, and then reconnects', async () => {
    const fixture = new Fixture({ reconnectMs: 100, reconnectMsMax: 1_000 });
    fixture.node.isDown = true;
    await expect(fixture.beat()).rejects.toBeInstanceOf(PeerGone);
    fixture.node.isDown = false;
    const onResponse = fixture.beat();
    await Promise.resolve();
    expect(fixture.node.connections).toBe(0);
    fixture.clock.advance(120);
    expect(await onResponse).toBe(5);
  });

  it('rejects all in-flight requests when a connection closes, and notifies listeners', async () => {
    const fixture = new Fixture();
    await fixture.beat();
    fixture.node.on(Metadata, () => 'silence');
    const first = fixture.peers.request(ONE, Metadata, { topics: [] }, OPTIONS);
    const second = fixture.peers.request(ONE, Metadata, { topics: [] }, OPTIONS);
    const settled = Promise.allSettled([first, second]);
    await until('both requests have arrived', () => fixture.node.count(Metadata) === 2);
    fixture.node.hangUp();
    const gone = { reason: expect.any(PeerGone) };
    expect(await settled).toMatchObject([gone, gone]);
    expect(fixture.lost).toEqual(['1']);
  });

  it('times out a request, and closes its connection', async () => {
    const fixture = new Fixture();
    await fixture.beat();
    fixture.node.on(BrokerHeartbeat, () => 'silence');
    const timeout = fixture.beat();
    const behind = fixture.peers.request(ONE, BrokerHeartbeat, BEAT, { timeoutMs: 60_000, connectionName: 'test' });
    const settled = Promise.allSettled([timeout, behind]);
    fixture.clock.advance(1_000);
    const [first, second] = await settled;
    expect(first).toMatchObject({ reason: expect.any(PeerSilent) });
    expect(second).toMatchObject({ reason: expect.any(PeerGone) });
  });

  it('rejects an aborted request immediately, and closes its connection if no response follows', async () => {
    const fixture = new Fixture();
    await fixture.beat();
    fixture.node.on(Metadata, () => 'silence');
    const gone = new AbortController();
    const requested = fixture.peers.request(ONE, Metadata, { topics: [] }, { ...OPTIONS, signal: gone.signal });
    gone.abort();
    await expect(requested).rejects.toBeInstanceOf(PeerGone);
    fixture.clock.advance(OPTIONS.timeoutMs);
    expect(fixture.lost).toEqual(['1']);
  });

  it('keeps a connection whose handshake used up most of a request’s time', async () => {
    const fixture = new Fixture();
    fixture.node.on(Metadata, () => 'silence');
    const requested = fixture.peers.request(ONE, Metadata, { topics: [] }, OPTIONS);
    fixture.clock.advance(900);
    await until('the request has arrived', () => fixture.node.count(Metadata) === 1);
    fixture.clock.advance(100);
    await expect(requested).rejects.toBeInstanceOf(PeerSilent);
    expect(fixture.lost).toEqual([]);
    fixture.clock.advance(900);
    expect(fixture.lost).toEqual(['1']);
  });

  it.each([
    ['has not started', 'silence' as const, ['1']],
    ['is still arriving', Uint8Array.of(0, 0, 1, 0, 0), []],
  ])('applies firstByteMs to a response that %s', async (_, response, lost) => {
    const fixture = new Fixture();
    await fixture.beat();
    const received = () => fixture.peers.receivedBytes(ONE, () => true);
    const expectedBytes = received() + (response === 'silence' ? 0 : response.byteLength);
    fixture.node.on(Metadata, () => response);
    const requested = fixture.peers.request(ONE, Metadata, { topics: [] }, { ...OPTIONS, firstByteMs: 200 });
    await until('the node has responded', () => fixture.node.count(Metadata) === 1 && received() === expectedBytes);
    fixture.clock.advance(200);
    expect(fixture.lost).toEqual(lost);
    fixture.clock.advance(OPTIONS.timeoutMs - 200);
    await expect(requested).rejects.toBeInstanceOf(PeerSilent);
  });

  it('does not block one connection behind a parked request on another', async () => {
    const fixture = new Fixture();
    fixture.node.on(Fetch, () => 'silence');
    const parked = fixture.peers.request(
      ONE,
      Fetch,
      { maxWaitMs: 500, minBytes: 1, topics: [] },
      { ...OPTIONS, connectionName: 'replica' },
    );
    expect(await fixture.beat()).toBe(5);
    fixture.peers.close();
    await expect(parked).rejects.toBeInstanceOf(PeerGone);
  });

  it('rejects requests beyond the in-flight limit', async () => {
    const fixture = new Fixture({ pendingRequestsMax: 2 });
    fixture.node.on(BrokerHeartbeat, () => 'silence');
    const requested = [fixture.beat(), fixture.beat()];
    await expect(fixture.beat()).rejects.toMatchObject({ code: 'THROTTLING_QUOTA_EXCEEDED' });
    fixture.peers.close();
    expect((await Promise.allSettled(requested)).map(({ status }) => status)).toEqual(['rejected', 'rejected']);
  });

  it.each([
    ['a response to another request', Uint8Array.of(0, 0, 0, 4, 0, 0, 3, 231)],
    ['a truncated response', Uint8Array.of(0, 0, 0, 5, 0, 0, 0, 1, 0)],
    ['an oversized length', Uint8Array.of(127, 255, 255, 255)],
    ['a negative length', Uint8Array.of(255, 255, 255, 255)],
  ])('closes the connection after %s', async (_, bytes) => {
    const fixture = new Fixture();
    fixture.node.on(BrokerHeartbeat, () => bytes);
    await expect(fixture.beat()).rejects.toBeInstanceOf(PeerGone);
    await until('the connection is closed', () => fixture.node.open === 0);
  });

  it('rejects requests after it is closed', async () => {
    const fixture = new Fixture();
    fixture.peers.close();
    await expect(fixture.beat()).rejects.toBeInstanceOf(PeerGone);
    await expect(fixture.peers.request(TWO, BrokerHeartbeat, BEAT, OPTIONS)).rejects.toBeInstanceOf(PeerGone);
  });
});
