import { type Uuid, silentLogger } from '@trunkline/kernel';
import { compression, crc32c, nodeScramHashes } from '@trunkline/platform';
import { type AnyApi, FindCoordinator, type ResponseOf } from '@trunkline/kafka-protocol';
import { type Heard, ManualClock, type ScriptedBroker, ScriptedCluster, SimRandom } from '@trunkline/test-support';
import { KafkaClient } from '../src/client.js';
import type { ClientOptions } from '../src/config.js';
import { KafkaError } from '../src/error.js';

export const TOPIC_ID = 'AAAAAAAAAAAAAAAAAAAAAQ' as Uuid;
export const OFFSET_MAX = 2n ** 63n - 1n;

/** The step size of virtual time. */
const STEP_MS = 20;
/** Longer than any retry backoff. */
const BACKOFFS_MS = 2_000;

/** A client on scripted brokers in virtual time, with one topic `t` led by broker 1. */
export class HostileHarness {
  readonly clock = new ManualClock();
  readonly brokers: ScriptedCluster;
  readonly client: KafkaClient;

  constructor(count = 1, options: Partial<ClientOptions> = {}) {
    this.brokers = new ScriptedCluster(count);
    this.brokers.topics = [{ name: 't', topicId: TOPIC_ID, leaders: [{ leader: 1, epoch: 1 }] }];
    for (const broker of this.brokers.brokers) broker.on(FindCoordinator, (request) => this.coordinator(request));
    const { network } = this.brokers;
    const random = new SimRandom(7);
    const ports = {
      network,
      clock: this.clock,
      random,
      crc32c,
      compression,
      hashes: nodeScramHashes,
      logger: silentLogger,
    };
    this.client = new KafkaClient({ bootstrap: this.brokers.bootstrap, requestTimeoutMs: 5_000, ...options }, ports);
  }

  broker(nodeId = 1): ScriptedBroker {
    return this.brokers.brokers[nodeId - 1]!;
  }

  /** Builds a FindCoordinator response that names `nodeId` for every key. */
  coordinator(
    { coordinatorKeys }: { readonly coordinatorKeys: readonly string[] },
    nodeId = 1,
  ): ResponseOf<typeof FindCoordinator> {
    const { host, port } = this.broker(nodeId);
    return {
      coordinators: coordinatorKeys.map((key) => ({ key, nodeId, host, port, errorCode: 0, errorMessage: null })),
    };
  }

  /** The requests that all brokers received. */
  get heard(): readonly Heard[] {
    return this.brokers.brokers.flatMap(({ heard }) => heard);
  }

  count(api: AnyApi): number {
    return this.heard.filter((one) => one.api === api.name).length;
  }

  /** Advances virtual time. */
  async run(ms: number): Promise<void> {
    await drainEventLoop();
    for (let passedMs = 0; passedMs < ms; passedMs += STEP_MS) {
      this.clock.advance(STEP_MS);
      await drainEventLoop();
    }
  }

  /** Advances time for up to `limitMs` and returns the promise's value, its error code, or `hangs`. */
  async outcome<T>(promise: Promise<T>, limitMs = 60_000): Promise<T | string> {
    let outcome: T | string | undefined;
    let isSettled = false;
    promise.then(
      (value) => {
        outcome = value;
        isSettled = true;
      },
      (reason: unknown) => {
        outcome = reason instanceof KafkaError ? reason.code : `not a KafkaError: ${String(reason)}`;
        isSettled = true;
      },
    );
    await drainEventLoop();
    for (let passedMs = 0; passedMs < limitMs && !isSettled; passedMs += STEP_MS) {
      this.clock.advance(STEP_MS);
      await drainEventLoop();
    }
    return isSettled ? outcome! : 'hangs';
  }

  /** Closes the client and, once running backoffs have ended, counts leaked timers and connections. */
  async leaks(): Promise<{ readonly timers: number; readonly connections: number }> {
    await this.outcome(this.client.close());
    await this.run(BACKOFFS_MS);
    const connections = this.brokers.brokers.reduce((sum, { open }) => sum + open, 0);
    return { timers: this.clock.pending, connections };
  }
}

export const NO_LEAKS = { timers: 0, connections: 0 };

/** Runs all work that needs no time. An endless loop is cut off and shows up in the request count. */
export async function drainEventLoop(count = 12): Promise<void> {
  for (let tick = 0; tick < count; tick++) await new Promise((resolve) => setImmediate(resolve));
}
