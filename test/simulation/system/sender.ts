import { KafkaError, type Producer } from '@trunkline/kafka-client';
import type { TopicHistory } from './history.js';
import type { SimHost } from './host.js';

const DELIVERY_MS = { least: 500, most: 12_000 };
/** The tolerance by which a send may exceed its delivery timeout. */
const TOLERANCE_MS = 3_000;
const KEYS = 5;
/** Errors that a send may fail with under the injected faults. The record may or may not have been stored. */
const EXPECTED_ERRORS: readonly string[] = ['TIMED_OUT', 'CLOSED', 'DISCONNECTED', 'UNREACHABLE', 'REQUEST_TIMED_OUT'];

/** A process with an idempotent producer that records the outcome of every send. */
export class SimSender {
  readonly violations: string[] = [];
  readonly #producer: Producer;
  readonly #deliveryMs: number;
  #next = 0;
  #pending = 0;
  acknowledged = 0;

  constructor(
    readonly host: SimHost,
    readonly history: TopicHistory,
  ) {
    const { random } = host.sim;
    this.#deliveryMs = random.chance(50) ? DELIVERY_MS.most : DELIVERY_MS.least + random.below(2_000);
    this.#producer = host.producer({
      deliveryTimeoutMs: this.#deliveryMs,
      requestTimeoutMs: 1_500,
      retryBackoffMaxMs: 200,
      maxBatchBytes: random.chance(30) ? 300 : 20_000,
      lingerMs: random.chance(30) ? random.below(20) : 0,
    });
  }

  /** Whether no send is in flight. */
  get idle(): boolean {
    return this.#pending === 0;
  }

  /** Sends a few records without waiting for the results. */
  act(): void {
    if (!this.host.alive) return;
    const { random } = this.host.sim;
    for (let left = 1 + random.below(4); left > 0; left--) this.#send();
  }

  #send(): void {
    const { history, host } = this;
    const { random } = host.sim;
    const sequence = this.#next++;
    const value = `${host.name}:${sequence}`;
    const key = random.chance(80) ? `k${random.below(KEYS)}` : null;
    history.sent(value, { producer: host.name, sequence, key });
    this.#pending += 1;
    let isSettled = false;
    const watchdog = host.sim.schedule((this.#deliveryMs + TOLERANCE_MS) * 1000, 'watchdog', host.lifetime, () => {
      if (!isSettled)
        this.violations.push(
          `the send of ${value} is still pending ${TOLERANCE_MS} virtual ms after its delivery timeout`,
        );
    });
    const padding = '.'.repeat(random.below(40));
    this.#producer.enqueue({ topic: history.topic, key, value: `${value}:${padding}` }, (error, partition, offset) => {
      if (isSettled) this.violations.push(`the callback of ${value} was called twice`);
      isSettled = true;
      watchdog.cancelled = true;
      this.#pending -= 1;
      this.#onResult(value, error, partition, offset);
    });
  }

  #onResult(value: string, error: KafkaError | undefined, partition: number, offset: number): void {
    this.host.sim.trace(`${value} ${error?.code ?? 'ok'} ${partition}/${offset}`);
    if (error === undefined) {
      this.acknowledged += 1;
      return this.history.acknowledge(value, partition, offset);
    }
    this.history.failed(value);
    if (!EXPECTED_ERRORS.includes(error.code))
      this.violations.push(`the send of ${value} failed with ${error.message}`);
  }
}
