import { describe, expect, it } from '@jest/globals';
import { ApiError, type NodeId, nodeId } from '@trunkline/kernel';
import type { ControllerRole } from '@trunkline/broker-metadata';
import { nodeRandom } from '@trunkline/platform';
import { ApiVersions, UnregisterBroker, errorCode } from '@trunkline/kafka-protocol';
import { ManualClock, ScriptedCluster, until } from '@trunkline/test-support';
import { NodePeers } from './node-peers.js';
import { RoutedControllerChannel } from './routed-controller-channel.js';

const NOT_CONTROLLER = errorCode('NOT_CONTROLLER');

/** Node 9 sends requests to voters 1 to 3. Each responds with its own id, and with NOT_CONTROLLER unless it leads. */
class Fixture {
  readonly clock = new ManualClock();
  readonly cluster = new ScriptedCluster(3);
  readonly leads = new Set<number>();
  readonly #listeners: ((role: ControllerRole) => void)[] = [];
  role: ControllerRole = { leaderId: nodeId(-1), epoch: 0, isActive: false };
  readonly peers = new NodePeers({
    nodeId: nodeId(9),
    network: this.cluster.network,
    clock: this.clock,
    random: nodeRandom,
    addressOf: (id) => ({ host: `10.0.0.${id}`, port: 9092 }),
  });
  readonly channel: RoutedControllerChannel;

  constructor() {
    for (const node of this.cluster.brokers) {
      node.on(UnregisterBroker, () => this.respond(node.nodeId));
    }
    this.channel = new RoutedControllerChannel({
      nodeId: nodeId(9),
      metadata: this,
      peers: this.peers,
      voters: () => [1, 2, 3, 9].map(nodeId),
      local: async () => this.respond(9) as never,
      clock: this.clock,
      random: nodeRandom,
    });
  }

  watchRole(listener: (role: ControllerRole) => void): void {
    this.#listeners.push(listener);
  }

  become(leaderId: NodeId, isActive = false): void {
    this.role = { leaderId, epoch: this.role.epoch + 1, isActive };
    for (const listener of this.#listeners) listener(this.role);
  }

  respond(id: number): { throttleTimeMs: number; errorCode: number; errorMessage: string } {
    return { throttleTimeMs: 0, errorCode: this.leads.has(id) ? 0 : NOT_CONTROLLER, errorMessage: `${id}` };
  }

  request(timeoutMs = 5_000): Promise<string | null> {
    const request = this.channel.request(UnregisterBroker, { brokerId: 4 }, timeoutMs);
    return request.then(({ errorMessage }) => errorMessage);
  }

  /** Advances the clock until a request settles. */
  async pass<T>(request: Promise<T>): Promise<T> {
    let settled = false;
    request.finally(() => (settled = true)).catch(() => {});
    await until('the request settles', () => {
      if (!settled) this.clock.advance(10);
      return settled;
    });
    return request;
  }
}

describe('RoutedControllerChannel', () => {
  it('sends to the leader that this node knows', async () => {
    const fixture = new Fixture();
    fixture.leads.add(2);
    fixture.become(nodeId(2));
    expect(await fixture.request()).toBe('2');
    expect(fixture.cluster.dialled).toEqual(['10.0.0.2:9092']);
  });

  it('uses no socket if this node is the active controller', async () => {
    const fixture = new Fixture();
    fixture.leads.add(9);
    fixture.become(nodeId(9), true);
    expect(await fixture.request()).toBe('9');
    expect(fixture.cluster.dialled).toEqual([]);
  });

  it('searches the voters while no leader is known, and remembers the controller', async () => {
    const fixture = new Fixture();
    fixture.leads.add(3);
    expect(await fixture.pass(fixture.request())).toBe('3');
    expect(await fixture.request()).toBe('3');
    expect(fixture.cluster.brokers.map((node) => node.count(UnregisterBroker))).toEqual([1, 1, 2]);
  });

  it('switches to a new leader immediately when the old one does not respond', async () => {
    const fixture = new Fixture();
    fixture.cluster.brokers[0]!.on(UnregisterBroker, () => 'silence');
    fixture.leads.add(2);
    fixture.become(nodeId(1));
    const request = fixture.request();
    await until('the old leader has the request', () => fixture.cluster.brokers[0]!.count(UnregisterBroker) === 1);
    fixture.become(nodeId(2));
    expect(await fixture.pass(request)).toBe('2');
  });

  it('waits for this node to be ready when it has just been elected', async () => {
    const fixture = new Fixture();
    fixture.leads.add(9);
    fixture.become(nodeId(9));
    const request = fixture.request();
    fixture.become(nodeId(9), true);
    expect(await fixture.pass(request)).toBe('9');
  });

  it('times out with the last error when no controller responds', async () => {
    const fixture = new Fixture();
    for (const node of fixture.cluster.brokers) node.isDown = true;
    const request = fixture.pass(fixture.request(500));
    await expect(request).rejects.toMatchObject({ code: 'REQUEST_TIMED_OUT', detail: /cannot be reached/ });
  });

  it('does not retry an error that another controller would repeat', async () => {
    const fixture = new Fixture();
    fixture.become(nodeId(1));
    const { apiKeys } = { apiKeys: [{ apiKey: 18, minVersion: 0, maxVersion: 4 }] };
    fixture.cluster.brokers[0]!.on(ApiVersions, () => ({ errorCode: 0, apiKeys }));
    await expect(fixture.request()).rejects.toBeInstanceOf(ApiError);
    await expect(fixture.request()).rejects.toMatchObject({ code: 'UNSUPPORTED_VERSION' });
  });
});
