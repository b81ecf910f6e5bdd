import { describe, expect, it } from '@jest/globals';
import { type NodeId, nodeId } from '@trunkline/kernel';
import { nodeRandom } from '@trunkline/platform';
import { ApiVersions, BrokerHeartbeat, type Encodable, Fetch, Metadata, UnregisterBroker } from '@trunkline/protocol';
import { ManualClock, ScriptedCluster, until } from '@trunkline/testing';
import { NodePeers } from './node-peers.js';
import type { PeerLimits } from './peer-lane.js';
import { PeerGone, PeerSilent } from './peers.js';

const ONE = nodeId(1);
const TWO = nodeId(2);
const ASK = { timeoutMs: 1_000, lane: 'test' };
const BEAT: Encodable<(typeof BrokerHeartbeat)['request']> = {
  brokerId: 9,
  currentMetadataOffset: 5n,
  wantFence: false,
  wantShutDown: false,
};

/** Node 9 sends requests to scripted nodes. */
class World {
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

  beat(offset = 5n, lane = 'test'): Promise<number> {
    const request = { ...BEAT, currentMetadataOffset: offset };
    return this.peers.ask(ONE, BrokerHeartbeat, request, { ...ASK, lane }).then(({ throttleTimeMs }) => throttleTimeMs);
  }
}

describe('NodePeers', () => {
  it('uses one connection per node and name, and matches responses to requests', async () => {
    const world = new World();
    expect(await Promise.all([1n, 2n, 3n].map((offset) => world.beat(offset)))).toEqual([1, 2, 3]);
    expect(world.node.connections).toBe(1);
    await world.beat(4n, 'other');
    expect(world.node.connections).toBe(2);
  });

  it('reads a response into the caller’s buffer, unless the request was aborted', async () => {
    const world = new World();
    const given: Uint8Array[] = [];
    const into = (bytes: number): Uint8Array => given[given.push(new Uint8Array(bytes)) - 1]!;
    await world.peers.ask(ONE, BrokerHeartbeat, { ...BEAT, currentMetadataOffset: 77n }, { ...ASK, into });
    expect(given[0]).toContain(77);
    const giveUp = new AbortController();
    const asked = world.peers.ask(ONE, BrokerHeartbeat, BEAT, { ...ASK, into, signal: giveUp.signal });
    giveUp.abort();
    await expect(asked).rejects.toBeInstanceOf(PeerGone);
    await world.beat(); // Its response follows the aborted one.
    expect(given).toHaveLength(1);
  });

  it('uses the highest version that both nodes support', async () => {
    const world = new World();
    world.node.on(ApiVersions, () => ({
      errorCode: 0,
      apiKeys: [{ apiKey: BrokerHeartbeat.key, minVersion: 0, maxVersion: 1 }],
    }));
    await world.beat();
    expect(world.node.heard.at(-1)).toMatchObject({ api: 'BrokerHeartbeat', version: 1 });
    await expect(world.peers.ask(ONE, UnregisterBroker, { brokerId: 3 }, ASK)).rejects.toMatchObject({
      code: 'UNSUPPORTED_VERSION',
    });
  });

  it('rejects with PeerGone when the connection is refused', async () => {
    const world = new World();
    world.node.isDown = true;
    await expect(world.beat()).rejects.toMatchObject({ name: 'PeerGone', refused: true });
    expect(world.lost).toEqual(['1 refused']);
  });

  it('rejects with PeerGone when the address is unknown', async () => {
    const world = new World();
    await expect(world.peers.ask(nodeId(7), BrokerHeartbeat, BEAT, ASK)).rejects.toBeInstanceOf(PeerGone);
  });

  it('backs off after a failed connection attempt, and then reconnects', async () => {
    const world = new World({ reconnectMs: 100, reconnectMsMax: 1_000 });
    world.node.isDown = true;
    await expect(world.beat()).rejects.toBeInstanceOf(PeerGone);
    world.node.isDown = false;
    const answered = world.beat();
    await Promise.resolve();
    expect(world.node.connections).toBe(0);
    world.clock.advance(120);
    expect(await answered).toBe(5);
  });

  it('rejects all in-flight requests when a connection closes, and notifies listeners', async () => {
    const world = new World();
    await world.beat();
    world.node.on(Metadata, () => 'silence');
    const first = world.peers.ask(ONE, Metadata, { topics: [] }, ASK);
    const second = world.peers.ask(ONE, Metadata, { topics: [] }, ASK);
    const settled = Promise.allSettled([first, second]);
    await until('both requests have arrived', () => world.node.count(Metadata) === 2);
    world.node.hangUp();
    const gone = { reason: expect.any(PeerGone) };
    expect(await settled).toMatchObject([gone, gone]);
    expect(world.lost).toEqual(['1']);
  });

  it('times out a request, and closes its connection', async () => {
    const world = new World();
    await world.beat();
    world.node.on(BrokerHeartbeat, () => 'silence');
    const late = world.beat();
    const behind = world.peers.ask(ONE, BrokerHeartbeat, BEAT, { timeoutMs: 60_000, lane: 'test' });
    const settled = Promise.allSettled([late, behind]);
    world.clock.advance(1_000);
    const [first, second] = await settled;
    expect(first).toMatchObject({ reason: expect.any(PeerSilent) });
    expect(second).toMatchObject({ reason: expect.any(PeerGone) });
  });

  it('does not block one connection behind a parked request on another', async () => {
    const world = new World();
    world.node.on(Fetch, () => 'silence');
    const parked = world.peers.ask(
      ONE,
      Fetch,
      { maxWaitMs: 500, minBytes: 1, topics: [] },
      { ...ASK, lane: 'replica' },
    );
    expect(await world.beat()).toBe(5);
    world.peers.close();
    await expect(parked).rejects.toBeInstanceOf(PeerGone);
  });

  it('rejects requests beyond the in-flight limit', async () => {
    const world = new World({ questionsMax: 2 });
    world.node.on(BrokerHeartbeat, () => 'silence');
    const asked = [world.beat(), world.beat()];
    await expect(world.beat()).rejects.toMatchObject({ code: 'THROTTLING_QUOTA_EXCEEDED' });
    world.peers.close();
    expect((await Promise.allSettled(asked)).map(({ status }) => status)).toEqual(['rejected', 'rejected']);
  });

  it('rejects an aborted request without waiting for its response', async () => {
    const world = new World();
    await world.beat();
    world.node.on(Metadata, () => 'silence');
    const gone = new AbortController();
    const asked = world.peers.ask(ONE, Metadata, { topics: [] }, { ...ASK, signal: gone.signal });
    gone.abort();
    await expect(asked).rejects.toBeInstanceOf(PeerGone);
  });

  it.each([
    ['a response to another request', Uint8Array.of(0, 0, 0, 4, 0, 0, 3, 231)],
    ['a truncated response', Uint8Array.of(0, 0, 0, 5, 0, 0, 0, 1, 0)],
    ['an oversized length', Uint8Array.of(127, 255, 255, 255)],
    ['a negative length', Uint8Array.of(255, 255, 255, 255)],
  ])('closes the connection after %s', async (_, bytes) => {
    const world = new World();
    world.node.on(BrokerHeartbeat, () => bytes);
    await expect(world.beat()).rejects.toBeInstanceOf(PeerGone);
    await until('the connection is closed', () => world.node.open === 0);
  });

  it('rejects requests after it is closed', async () => {
    const world = new World();
    world.peers.close();
    await expect(world.beat()).rejects.toBeInstanceOf(PeerGone);
    await expect(world.peers.ask(TWO, BrokerHeartbeat, BEAT, ASK)).rejects.toBeInstanceOf(PeerGone);
  });
});
