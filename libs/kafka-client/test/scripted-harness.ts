import { expect } from '@jest/globals';
import { silentLogger } from '@trunkline/kernel';
import { crc32c, nodeScramHashes } from '@trunkline/platform';
import { Heartbeat } from '@trunkline/kafka-protocol';
import { ManualClock, type ScriptedBroker, ScriptedCluster, SimRandom } from '@trunkline/test-support';
import { KafkaClient } from '../src/client.js';
import type { KafkaCluster } from '../src/cluster/kafka-cluster.js';
import type { ClientOptions } from '../src/config.js';
import { KafkaError } from '../src/error.js';

export const OK = { throttleTimeMs: 0, errorCode: 0 };
export const HEARTBEAT = { groupId: 'g', generationId: 1, memberId: 'm' };
export const ANYONE = { kind: 'anyone' } as const;
export const node = (nodeId: number) => ({ kind: 'node', nodeId }) as const;

const STEP_MS = 20;

/** A client on scripted brokers, with a manual clock. */
export class ScriptedHarness {
  readonly clock = new ManualClock();
  brokers = new ScriptedCluster(1);
  readonly #clients: KafkaClient[] = [];

  /** Starts `count` brokers and a client that has all their addresses. */
  start(count = 1, options: Partial<ClientOptions> = {}): KafkaCluster {
    this.brokers = new ScriptedCluster(count);
    for (const broker of this.brokers.brokers) broker.on(Heartbeat, () => OK);
    return this.connect(options);
  }

  /** Creates another client of the existing brokers. */
  connect(options: Partial<ClientOptions> = {}): KafkaCluster {
    const { clock, brokers } = this;
    const random = new SimRandom(7);
    const ports = { network: brokers.network, clock, random, crc32c, hashes: nodeScramHashes, logger: silentLogger };
    const client = new KafkaClient({ bootstrap: brokers.bootstrap, ...options }, ports);
    this.#clients.push(client);
    return client.cluster;
  }

  broker(nodeId: number): ScriptedBroker {
    return this.brokers.brokers[nodeId - 1]!;
  }

  /** Advances time until the promise settles. */
  async within<T>(limitMs: number, promise: Promise<T>): Promise<T> {
    let settled = false;
    void promise.catch(() => {}).finally(() => (settled = true));
    await drainEventLoop();
    for (let passedMs = 0; !settled && passedMs < limitMs; passedMs += STEP_MS) {
      this.clock.advance(STEP_MS);
      await drainEventLoop();
    }
    if (!settled) throw new Error(`not settled within ${limitMs} ms`);
    return await promise;
  }

  async closeClients(): Promise<void> {
    for (const client of this.#clients) await client.close();
  }

  /** Closes every client and asserts that no timer or connection is left. */
  async end(): Promise<void> {
    await this.closeClients();
    await drainEventLoop();
    expect(this.clock.pending).toBe(0);
    for (const broker of this.brokers.brokers) expect(broker.open).toBe(0);
  }
}

/** Runs all work that needs no time. */
export async function drainEventLoop(): Promise<void> {
  for (let tick = 0; tick < 10; tick++) await new Promise((resolve) => setImmediate(resolve));
}

/** Returns the code with which a promise rejects. */
export async function codeOf(promise: Promise<unknown>): Promise<string> {
  return await promise.then(
    () => 'no error',
    (reason: unknown) => (reason instanceof KafkaError ? reason.code : String(reason)),
  );
}
