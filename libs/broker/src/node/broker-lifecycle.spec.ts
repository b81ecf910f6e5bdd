import { describe, expect, it } from '@jest/globals';
import { ApiError, silentLogger, nodeId } from '@trunkline/kernel';
import { BrokerHeartbeat, BrokerRegistration, type AnyApi, errorCode } from '@trunkline/kafka-protocol';
import { SimRandom } from '@trunkline/test-support';
import { ControllerFixture, HEARTBEAT_MS, SESSION_MS } from '../../test/controller-fixture.js';
import { settled } from '../../test/server-fixture.js';
import type { ControllerChannel } from '../peers/controller-channel.js';
import { BrokerLifecycle } from './broker-lifecycle.js';

const JOIN_MS = 10_000;
const LEAVE_MS = 5_000;
const DIR = new SimRandom(9).uuid();

/** The lifecycle of broker 2, with an active controller in the same process. */
class Fixture implements ControllerChannel {
  readonly requests: string[] = [];
  readonly ended: string[] = [];
  /** Error names to return instead of the controller's response, one per request. */
  readonly rejections: string[] = [];
  isSilent = false;
  isDiskHung = false;
  /** Requests stay in flight until they time out. */
  hangs = false;
  readonly warnings: string[] = [];
  readonly lifecycle: BrokerLifecycle;

  constructor(readonly controller: ControllerFixture) {
    this.lifecycle = new BrokerLifecycle({
      nodeId: nodeId(2),
      clusterId: 'c',
      incarnationId: new SimRandom(1).uuid(),
      rack: null,
      logDirs: [DIR],
      previousBrokerEpoch: -1n,
      metadata: controller.metadata,
      channel: this,
      clock: controller.clock,
      logger: { ...silentLogger, warn: (text) => void this.warnings.push(text) },
      heartbeatMs: HEARTBEAT_MS,
      sessionTimeoutMs: SESSION_MS,
      joinMsMax: JOIN_MS,
      leaveMsMax: LEAVE_MS,
      offlineLogDirs: () => [],
      isDiskHung: () => this.isDiskHung,
      onEnded: ({ message }) => void this.ended.push(message),
    });
  }

  async request<A extends AnyApi>(api: A, request: unknown, timeoutMs: number): Promise<never> {
    this.requests.push(api.name);
    if (this.hangs) {
      const timeout = new ApiError('REQUEST_TIMED_OUT', `${api.name} timed out`);
      return new Promise((_, reject) => void this.controller.clock.after(timeoutMs, () => reject(timeout)));
    }
    if (this.isSilent) throw new ApiError('REQUEST_TIMED_OUT', 'no active controller is known');
    const rejection = this.rejections.shift();
    if (rejection !== undefined) return { errorCode: errorCode(rejection), brokerEpoch: -1n } as never;
    const { active } = this.controller;
    const reported = { ...(request as object) };
    const connection = { connectionId: -1, closed: new AbortController().signal };
    try {
      if (api.key === BrokerRegistration.key) {
        const endPoints = Reflect.get(reported, 'listeners');
        const { brokerEpoch } = await active.register({ ...reported, endPoints, heartbeats: true } as never);
        return { errorCode: 0, brokerEpoch } as never;
      }
      const offset = Number(Reflect.get(reported, 'currentMetadataOffset'));
      const response = await active.heartbeat({ ...reported, currentMetadataOffset: offset } as never, connection);
      return { errorCode: 0, ...response } as never;
    } catch (reason) {
      if (reason instanceof ApiError) return { errorCode: errorCode(reason.code), shouldShutDown: false } as never;
      throw reason;
    }
  }

  get heartbeats(): number {
    return this.requests.filter((name) => name === BrokerHeartbeat.name).length;
  }

  /** Advances the clock in small steps, and runs everything that becomes due. */
  async advance(ms: number): Promise<void> {
    for (let elapsedMs = 0; elapsedMs < ms; elapsedMs += 50) {
      this.controller.clock.advance(50);
      for (let attempt = 0; attempt < 5; attempt += 1) await settled();
    }
  }

  async join(): Promise<void> {
    const joined = this.lifecycle.register(END_POINTS).then(() => this.lifecycle.waitUntilUnfenced());
    joined.catch(() => {});
    await this.advance(1_000);
    await joined;
  }
}

const END_POINTS = [{ name: 'PLAINTEXT', host: 'host', port: 2, securityProtocol: 0 }];

describe('BrokerLifecycle', () => {
  it('registers, catches up, is unfenced, and then sends heartbeats', async () => {
    const fixture = new Fixture(await ControllerFixture.open());
    await fixture.join();
    expect(fixture.lifecycle.state).toBe('running');
    expect(fixture.controller.fenced).toEqual([]);
    const before = fixture.heartbeats;
    await fixture.advance(10 * HEARTBEAT_MS);
    expect(fixture.heartbeats - before).toBeGreaterThanOrEqual(9);
    expect(fixture.heartbeats - before).toBeLessThanOrEqual(11);
  });

  it('asks to be fenced while its disk hangs, unless it is the only broker', async () => {
    const fixture = new Fixture(await ControllerFixture.open());
    await fixture.join();
    fixture.isDiskHung = true;
    await fixture.advance(2 * HEARTBEAT_MS);
    expect(fixture.controller.fenced).toEqual([]);
    await fixture.controller.admit(3);
    await fixture.advance(2 * HEARTBEAT_MS);
    expect(fixture.controller.fenced).toEqual([2]);
  });

  it('reports new metadata to the controller without waiting for the next heartbeat', async () => {
    const fixture = new Fixture(await ControllerFixture.open());
    await fixture.join();
    await fixture.advance(HEARTBEAT_MS);
    const before = fixture.heartbeats;
    await fixture.controller.register(3);
    for (let attempt = 0; attempt < 5; attempt += 1) await settled();
    expect(fixture.heartbeats).toBe(before + 1);
  });

  it('waits for the session of its previous run to expire', async () => {
    const fixture = new Fixture(await ControllerFixture.open());
    fixture.rejections.push(...Array.from({ length: 5 }, () => 'DUPLICATE_BROKER_REGISTRATION'));
    await fixture.join();
    expect(fixture.lifecycle.state).toBe('running');
  });

  it.each([
    ['INCONSISTENT_CLUSTER_ID', /belongs to cluster c, but the voters belong to another cluster/],
    ['INVALID_REGISTRATION', /belongs to another broker/],
    ['UNSUPPORTED_VERSION', /does not support the cluster's feature levels/],
  ])('fails with a clear message on %s', async (code, expected) => {
    const fixture = new Fixture(await ControllerFixture.open());
    fixture.rejections.push(code);
    await expect(fixture.lifecycle.register(END_POINTS)).rejects.toThrow(expected);
  });

  it('fails with a clear message while another process with its id is alive', async () => {
    const fixture = new Fixture(await ControllerFixture.open());
    fixture.rejections.push(...Array.from({ length: 1_000 }, () => 'DUPLICATE_BROKER_REGISTRATION'));
    const registering = fixture.lifecycle.register(END_POINTS);
    registering.catch(() => {});
    await fixture.advance(2 * SESSION_MS + 200);
    await expect(registering).rejects.toThrow(/another running process is registered with this id/);
  });

  it('logs what it waits for when no controller responds', async () => {
    const fixture = new Fixture(await ControllerFixture.open());
    fixture.hangs = true;
    void fixture.lifecycle.register(END_POINTS);
    await fixture.advance(4_000);
    expect(fixture.warnings).toEqual([]);
    await fixture.advance(2_000);
    expect(fixture.warnings).toEqual([expect.stringMatching(/^no active controller yet; a majority of the voters/)]);
  });

  it('registers again when there is no response, because the controller may have lost power', async () => {
    const fixture = new Fixture(await ControllerFixture.open());
    fixture.hangs = true;
    const joined = fixture.lifecycle.register(END_POINTS);
    await fixture.advance(1_000);
    fixture.hangs = false;
    await fixture.advance(5_000);
    await joined;
    expect(fixture.lifecycle.state).not.toBe('registering');
  });

  it('shuts down when the controller allows it', async () => {
    const fixture = new Fixture(await ControllerFixture.open());
    await fixture.join();
    const left = fixture.lifecycle.shutDown();
    await fixture.advance(200);
    await left;
    expect(fixture.lifecycle.state).toBe('stopped');
    expect(fixture.controller.fenced).toEqual([2]);
  });

  it('shuts down even if no controller responds', async () => {
    const fixture = new Fixture(await ControllerFixture.open());
    await fixture.join();
    fixture.isSilent = true;
    const left = fixture.lifecycle.shutDown();
    await fixture.advance(LEAVE_MS + 100);
    await left;
    expect(fixture.lifecycle.state).toBe('stopped');
  });

  it('stops with a clear message when another process takes its id', async () => {
    const fixture = new Fixture(await ControllerFixture.open());
    await fixture.join();
    await fixture.controller.metadata.submit((controller) =>
      controller.registerBroker({
        brokerId: nodeId(2),
        incarnationId: new SimRandom(7).uuid(),
        endPoints: END_POINTS,
        features: [...fixture.controller.metadata.image.brokers.get(nodeId(2))!.features],
        rack: null,
        logDirs: [new SimRandom(8).uuid()],
        heartbeats: true,
      }),
    );
    await fixture.advance(HEARTBEAT_MS + 50);
    expect(fixture.ended).toEqual(['another process has registered as broker 2; give each its own node.id']);
    const before = fixture.heartbeats;
    await fixture.advance(2 * HEARTBEAT_MS);
    expect(fixture.heartbeats).toBe(before);
  });
});
