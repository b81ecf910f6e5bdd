import { deepStrictEqual, ok, strictEqual } from 'node:assert';
import { setImmediate as nextTick } from 'node:timers/promises';
import { Broker, brokerConfig } from '@trunkline/broker';
import { type Logger, type Security, type Uuid, silentLogger, utf8 } from '@trunkline/kernel';
import { SeededRandom, VirtualClock, compression, crc32c, loadNodeSecurity } from '@trunkline/platform';
import { AlterUserScramCredentials, ApiVersions, CreateTopics, Fetch, Produce } from '@trunkline/kafka-protocol';
import type { AnyApi, Decoded, Encodable } from '@trunkline/kafka-protocol';
import { buildBatch } from '@trunkline/kafka-records';
import { MemoryDisk } from '../../libs/engine-embedded/src/memory-disk.js';
// The package's entry loads Jest, which does not run in a plain process.
import { LinkClient } from '../../libs/test-support/src/broker/link-client.js';
import { InProcessNetwork } from '../../libs/test-support/src/fakes/in-process-network.js';
import { PASSWORD, SALT, saltedPassword } from './credentials.js';

const DISK_BYTES_MAX = 128 * 2 ** 20;
/** Longer than every timeout that a request or a client is given. */
const HANG_MS = 600_000;

const SETTINGS: Readonly<Record<string, string>> = {
  listeners: 'PLAINTEXT://127.0.0.1:9092,SECURED://127.0.0.1:9094',
  'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SECURED:SASL_PLAINTEXT',
  'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256',
  'listener.name.secured.plain.sasl.jaas.config': `PlainLoginModule required user_alice="${PASSWORD}";`,
  'connection.failed.authentication.delay.ms': '0',
  'log.dirs': '/data',
  'max.partitions': '100',
  'offsets.topic.num.partitions': '1',
  'transaction.state.log.num.partitions': '1',
  'group.initial.rebalance.delay.ms': '0',
};

/** A real broker on a memory disk and a virtual clock, and the checks that it has survived a round. */
export class FuzzedBroker {
  readonly clock = new VirtualClock(Date.UTC(2025, 0));
  readonly network = new InProcessNetwork();
  /** Every line that the broker has logged as an error, and every violated invariant. */
  readonly errors: string[] = [];
  broker!: Broker;
  /** Whether the broker has shut itself down, as it does when it is unregistered. */
  hasEnded = false;
  /** A topic that no input names. */
  witnessId!: Uuid;
  readonly #disk = new MemoryDisk(DISK_BYTES_MAX);
  readonly #random: SeededRandom;
  readonly #logger: Logger = { ...silentLogger, error: (message) => void this.errors.push(message) };

  constructor(
    seed: number,
    private readonly settings: Readonly<Record<string, string>> = {},
    private readonly security: () => Promise<Security> = loadNodeSecurity,
  ) {
    this.#random = new SeededRandom(seed);
  }

  /** Starts with the topics `a` and `b`, and the user `alice`. */
  async start(): Promise<this> {
    await this.#open();
    const topics = ['witness', 'a', 'b'].map((name, at) => {
      const configs = name === 'b' ? [{ name: 'cleanup.policy', value: 'compact' }] : [];
      return { name, numPartitions: Math.max(1, at), replicationFactor: 1, assignments: [], configs };
    });
    this.witnessId = (await this.send(CreateTopics, 7, { topics, timeoutMs: 10_000 })).topics[0]!.topicId;
    const upsertions = [{ name: 'alice', mechanism: 1, iterations: 4096, salt: SALT, saltedPassword }];
    const { results } = await this.send(AlterUserScramCredentials, 0, { deletions: [], upsertions });
    strictEqual(results[0]!.errorCode, 0);
    return this;
  }

  /** Sends a request as a super user, on a new connection. */
  async send<A extends AnyApi>(
    api: A,
    version: number,
    body: Encodable<A['request']>,
  ): Promise<Decoded<A['response']>> {
    const client = new LinkClient(this.broker.link());
    return this.run(api.name, client.send(api, version, body)).finally(() => client.close());
  }

  /** Advances the clock from timer to timer until `work` settles, and fails if that takes too long. */
  async run<T>(what: string, work: Promise<T>, ticksPerTimer = 1): Promise<T> {
    let isSettled = false;
    const settle = (): void => void (isSettled = true);
    work.then(settle, settle);
    await this.until(`${what} has finished`, () => isSettled, ticksPerTimer);
    return work;
  }

  async until(what: string, isTrue: () => boolean, ticksPerTimer = 1): Promise<void> {
    const deadlineMs = this.clock.monotonicMs() + HANG_MS;
    for (;;) {
      for (let tick = 0; tick < ticksPerTimer; tick++) await nextTick();
      if (isTrue()) return;
      ok(this.clock.monotonicMs() < deadlineMs, `hang: not true after ${HANG_MS} ms: ${what}`);
      this.clock.advance(this.clock.untilNextMs ?? 1);
    }
  }

  /** Call after closing every connection. The broker has released their memory, and still responds. */
  async checkIdle(): Promise<void> {
    const { metrics, requestMemoryBytes } = this.broker;
    await this.until('no connection is open', () => metrics.connectionsOpen === 0);
    await this.until('no request holds memory', () => requestMemoryBytes() === 0 && metrics.requestsInFlight === 0);
    strictEqual((await this.send(ApiVersions, 0, {})).errorCode, 0);
  }

  /** Also checks that it stores and returns records, before and after a restart on what the round has written. */
  async checkAndStop(): Promise<void> {
    await this.checkIdle();
    await this.#checkServes(0n);
    await this.stop();
    await this.#open();
    await this.#checkServes(1n);
    await this.clock.pass(1_000);
    deepStrictEqual(this.broker.problems(), []);
    await this.stop();
    deepStrictEqual(this.errors, []);
  }

  stop(): Promise<void> {
    return this.run('the shutdown', this.broker.close(), 4);
  }

  async #checkServes(offset: bigint): Promise<void> {
    const records = buildBatch([{ value: utf8('witness'), timestampMs: this.clock.nowMs() }], { crc32c });
    const topicData = [{ name: 'witness', partitionData: [{ index: 0, records }] }];
    const produced = await this.send(Produce, 9, { acks: 1, timeoutMs: 10_000, topicData });
    const { errorCode, baseOffset } = produced.responses[0]!.partitionResponses[0]!;
    deepStrictEqual({ errorCode, baseOffset }, { errorCode: 0, baseOffset: offset });
    const partitions = [{ partition: 0, fetchOffset: offset, partitionMaxBytes: 1_000 }];
    const fetched = await this.send(Fetch, 12, {
      maxWaitMs: 0,
      minBytes: 0,
      topics: [{ topic: 'witness', partitions }],
    });
    strictEqual(fetched.responses[0]?.partitions[0]?.records?.byteLength, records.byteLength);
  }

  async #open(): Promise<void> {
    await loadNodeSecurity();
    const starting = Broker.start({
      config: brokerConfig([{ origin: 'fuzzer', values: new Map(Object.entries({ ...SETTINGS, ...this.settings })) }]),
      disk: this.#disk,
      network: this.network,
      clock: this.clock,
      random: this.#random,
      logger: this.#logger,
      security: this.security,
      crc32c,
      compression,
      formatVoter: { defaultClusterId: 'fuzzed', join: false },
      onEnded: () => void (this.hasEnded = true),
      onDefect: (defect) => void this.errors.push(defect.stack ?? defect.message),
    });
    this.broker = await this.run('the start', starting, 4);
  }
}
