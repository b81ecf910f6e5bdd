import { afterEach, describe, expect, it } from '@jest/globals';
import { type NodeId, nodeId, silentLogger } from '@trunkline/kernel';
import { SUPPORTED_FEATURES } from '@trunkline/broker-metadata';
import { type AnyApi, DescribeCluster } from '@trunkline/kafka-protocol';
import { SimRandom, type TestCluster, startTestCluster, until } from '@trunkline/test-support';
import { ControllerFixture } from '../../test/controller-fixture.js';
import { registerController } from './controller-registration.js';

const SELF = nodeId(3);
const NO_LEADER = -1 as NodeId;

/** Controller 3 registers with an active controller in the same process. */
class Fixture {
  readonly requests: string[] = [];
  readonly ended: string[] = [];
  readonly incarnationId = new SimRandom(1).uuid();
  /** The leader that controller 3 follows. */
  leaderId: NodeId = nodeId(1);
  /** The cluster id that the active controller reports. */
  clusterId = 'c';

  constructor(readonly controller: ControllerFixture) {}

  register(): Promise<void> {
    const { metadata, clock } = this.controller;
    return registerController({
      nodeId: SELF,
      incarnationId: this.incarnationId,
      endPoints: [],
      metadata: {
        image: metadata.image,
        role: { leaderId: this.leaderId, epoch: 1, isActive: false },
        watchImage: (watcher) => metadata.watchImage(watcher),
      },
      channel: { request: async (api: AnyApi) => (await this.#respond(api)) as never },
      clock,
      logger: silentLogger,
      isClosing: () => false,
      onReplaced: ({ message }) => void this.ended.push(message),
    });
  }

  /** Registers a process under this id: another one by default. */
  async take(incarnationId = new SimRandom(2).uuid()): Promise<void> {
    const registration = { controllerId: SELF, incarnationId, endPoints: [], features: SUPPORTED_FEATURES };
    await this.controller.metadata.submit((controller) => controller.registerController(registration));
  }

  get known(): string | undefined {
    return this.controller.metadata.image.controllers.get(SELF)?.incarnationId;
  }

  async #respond(api: AnyApi) {
    this.requests.push(api.name);
    if (api.key === DescribeCluster.key) {
      return { errorCode: 0, controllerId: 1, clusterId: this.clusterId, brokers: [] };
    }
    await this.take(this.incarnationId);
    return { errorCode: 0, errorMessage: null };
  }
}

describe('registerController', () => {
  it('replaces its previous run, and sends no other request if it follows a leader', async () => {
    const fixture = new Fixture(await ControllerFixture.open());
    await fixture.take();
    await fixture.register();
    expect(fixture.requests).toEqual(['ControllerRegistration']);
    expect(fixture.known).toBe(fixture.incarnationId);
    expect(fixture.ended).toEqual([]);
  });

  it('stops this process when another one registers under its id', async () => {
    const fixture = new Fixture(await ControllerFixture.open());
    await fixture.register();
    await fixture.take();
    await fixture.take(new SimRandom(3).uuid());
    expect(fixture.ended).toEqual(['another process has registered as controller 3; give each its own node.id']);
  });

  it('checks the cluster id while it follows no leader, and then registers', async () => {
    const fixture = new Fixture(await ControllerFixture.open());
    fixture.leaderId = NO_LEADER;
    await fixture.register();
    expect(fixture.requests).toEqual(['DescribeCluster', 'ControllerRegistration']);
  });

  it('does not register in another cluster', async () => {
    const fixture = new Fixture(await ControllerFixture.open());
    fixture.leaderId = NO_LEADER;
    fixture.clusterId = 'another';
    await expect(fixture.register()).rejects.toThrow(
      /its data directory belongs to cluster c, but the voters belong to another cluster/,
    );
    expect(fixture.known).toBeUndefined();
  });
});

describe('a controller-only node', () => {
  let cluster: TestCluster | undefined;
  afterEach(async () => {
    await cluster?.stop();
    cluster = undefined;
  });

  it.each([
    ['of another cluster', {}],
    ['of an initial voter of another cluster', { asFirst: true }],
  ])('stops with a clear message if its directory is %s, and changes no metadata', async (_what, options) => {
    const configOf = (id: number): Readonly<Record<string, string>> =>
      id > 3 ? {} : { 'process.roles': 'controller' };
    cluster = await startTestCluster({ nodes: 4, voters: 3, configOf });
    const leader = await until('a controller is active', () =>
      cluster!.running.find(({ broker }) => broker.components.metadata.role.isActive),
    );
    const { metadata } = leader.broker.components;
    const known = (): readonly string[] => [...metadata.image.controllers].map(([, one]) => one.incarnationId);
    await until('all have registered', () => known().length === 3);
    const foreignNode = leader.id === 3 ? 2 : 3;
    await cluster.stopNode(foreignNode);
    const before = known();
    const expected = /belongs to cluster AnotherAnotherAnotherA, but the voters belong to another cluster/;
    const started = cluster.restart(foreignNode, { formattedFor: 'AnotherAnotherAnotherA', ...options });
    const refused = started.then(
      () => until('it stops', () => cluster!.ended[0]),
      (reason: unknown) => String(reason),
    );
    expect(await refused).toMatch(expected);
    expect(known()).toEqual(before);
  });
});
