import { type Consumer, type KafkaClient, KafkaError, PUSH_CONNECTION, type Producer } from '@trunkline/kafka-client';
import { fromUtf8 } from '@trunkline/kernel';
import type { History, Reading } from '../../e2e/cluster/history.js';
import type { SimHost } from '../system/host.js';

const DELIVERY_MS = { least: 1_500, most: 20_000 };
const TOLERANCE_MS = 3_000;
const POLL_MS = 200;
const INTERRUPT_PERCENT = 10;
/** Errors that a send may fail with under the injected faults. The record may or may not have been stored. */
const EXPECTED_ERRORS: readonly string[] = [
  'TIMED_OUT',
  'CLOSED',
  'DISCONNECTED',
  'UNREACHABLE',
  'REQUEST_TIMED_OUT',
  'NOT_ENOUGH_REPLICAS_AFTER_APPEND',
];

/** A topic of the run. The history numbers its partitions from `first`, so that numbers are unique across topics. */
export interface ClusterTopic {
  readonly name: string;
  readonly partitions: number;
  readonly first: number;
}

export const numberIn = (value: Uint8Array | null): number =>
  Number(fromUtf8(value ?? new Uint8Array(0)).split(':')[0]);

/** A process with an idempotent producer that records the outcome of every send. */
export class Writer {
  readonly violations: string[] = [];
  readonly #producer: Producer;
  readonly #deliveryMs: number;
  /** The number of sends in flight. */
  inFlight = 0;
  acknowledged = 0;

  constructor(
    readonly host: SimHost,
    private readonly index: number,
    private readonly history: History,
    /** Whether every running node knows a topic. If not, UNKNOWN_TOPIC_OR_PARTITION is a legitimate error. */
    private readonly isKnown: (topic: string) => boolean,
  ) {
    const { random } = host.sim;
    this.#deliveryMs = random.chance(70) ? DELIVERY_MS.most : DELIVERY_MS.least + random.below(3_000);
    this.#producer = host.producer({
      deliveryTimeoutMs: this.#deliveryMs,
      requestTimeoutMs: 1_500,
      retryBackoffMaxMs: 200,
      lingerMs: random.chance(30) ? random.below(20) : 0,
      maxBatchBytes: random.chance(30) ? 300 : 20_000,
    });
  }

  /** Sends a few records without waiting for the results. */
  act({ name, partitions, first }: ClusterTopic): void {
    if (!this.host.alive) return;
    const { random } = this.host.sim;
    for (let left = 1 + random.below(4); left > 0; left--) this.#send(name, random.below(partitions), first);
  }

  #send(topic: string, partition: number, first: number): void {
    const { host, history } = this;
    const { sim } = host;
    const send = history.send(this.index, first + partition);
    this.inFlight += 1;
    const watchdog = sim.schedule((this.#deliveryMs + TOLERANCE_MS) * 1000, 'watchdog', host.lifetime, () =>
      this.violations.push(
        `the send of ${send.value} is still pending ${TOLERANCE_MS} virtual ms after its delivery timeout`,
      ),
    );
    const value = `${send.value}:${'.'.repeat(sim.random.below(40))}`;
    this.#producer.enqueue({ topic, partition, value }, (error, _partition, offset) => {
      watchdog.cancelled = true;
      this.inFlight -= 1;
      sim.trace(`${send.value} ${error?.code ?? 'ok'} ${send.partition}/${offset}`);
      if (error === undefined) {
        this.acknowledged += 1;
        Object.assign(send, { outcome: 'acknowledged', offset });
      } else if (
        !EXPECTED_ERRORS.includes(error.code) &&
        (error.code !== 'UNKNOWN_TOPIC_OR_PARTITION' || this.isKnown(topic))
      )
        this.violations.push(`the send of ${send.value} failed with ${error.message}`);
    });
  }
}

/** A process that reads every partition of a topic from offset 0, without a group. */
export class Reader {
  readonly violations: string[] = [];
  readonly readings: readonly Reading[];
  /** The fetches and subscriptions that have timed out. A reader recovers from these, so they can hide a stall. */
  timeouts = 0;
  readonly #client: KafkaClient;

  constructor(
    readonly host: SimHost,
    readonly topic: ClusterTopic,
    history: History,
  ) {
    const { name, partitions, first } = topic;
    this.readings = Array.from({ length: partitions }, (_, at) => history.reading(host.name, first + at, 'assign'));
    this.#client = host.client({
      requestFailed: (api, _nodeId, { code }) => {
        if (api === 'Fetch' && code === 'TIMED_OUT') this.timeouts += 1;
      },
      // An overdue subscription closes a silent connection, and then fails with DISCONNECTED.
      disconnected: (_nodeId, name, { code }) => {
        if (name === PUSH_CONNECTION && code === 'TIMED_OUT') this.timeouts += 1;
      },
    });
    const { random } = host.sim;
    const consumer = this.#client.consumer({
      reset: 'none',
      push: host.usesPush,
      maxWaitMs: 1 + random.below(300),
      requestTimeoutMs: 1_500,
    });
    const all = this.readings.map((_, partition) => ({ topic: name, partition, offset: 0 }));
    void consumer.assign(all).then(() => this.#run(consumer));
  }

  /** By partition, the next offset to read. */
  get positions(): readonly number[] {
    return this.readings.map(({ seen }) => (seen.at(-1)?.offset ?? -1) + 1);
  }

  /** Sometimes pauses a partition or seeks to its position. Either replaces a subscription while data is in flight. */
  async #interrupt(consumer: Consumer): Promise<void> {
    const { random } = this.host.sim;
    if (!random.chance(INTERRUPT_PERCENT)) return;
    const partition = random.below(this.topic.partitions);
    const target = { topic: this.topic.name, partition };
    if (random.chance(50)) return consumer.seek(target.topic, partition, this.positions[partition]!);
    consumer.pause([target]);
    await this.host.pause(random.below(50));
    consumer.resume([target]);
  }

  async #run(consumer: Consumer): Promise<void> {
    // Most readers do not, because an interruption would also revive a subscription that is stuck.
    const interrupts = this.host.sim.random.chance(35);
    while (this.host.alive) {
      try {
        if (interrupts) await this.#interrupt(consumer);
        for (const { partition, offset, value } of await consumer.poll(POLL_MS)) {
          this.readings[partition]!.seen.push({ offset, value: numberIn(value) });
        }
      } catch (reason) {
        if (!this.host.alive) return;
        this.host.sim.trace(`${this.host.name}: ${String(reason)}`);
        if (!(reason instanceof KafkaError && reason.retriable)) {
          this.violations.push(`${this.host.name} failed to read ${this.topic.name}: ${String(reason)}`);
          return;
        }
        await this.host.pause(100);
      }
    }
  }
}
