import { type KafkaClient, KafkaError, type Producer } from '@trunkline/kafka-client';
import type { SimHost } from '../system/host.js';
import type { RunState } from './environment.js';
import type { Transaction, TransactionLedger } from './ledger.js';

const TIMEOUT_MS = 2_500;
const RETRY_MS = 100;
/** Errors that no fault justifies. */
const UNEXPECTED_ERRORS: readonly string[] = [
  'MISUSE',
  'UNKNOWN_SERVER_ERROR',
  'PROTOCOL_VIOLATION',
  'CORRUPT_MESSAGE',
];

export const PRODUCER_OPTIONS = { deliveryTimeoutMs: 6_000, requestTimeoutMs: 1_500, retryBackoffMaxMs: 200 };

/**
 * A transactional producer that records each outcome. Under faults it also aborts on purpose and outstays its timeout. Its
 * process exits when the producer fails permanently.
 */
export class Transactor {
  readonly producer: Producer;
  #version = 0;

  constructor(
    private readonly host: SimHost,
    private readonly client: KafkaClient,
    private readonly transactionalId: string,
    private readonly ledger: TransactionLedger,
    private readonly state: RunState,
  ) {
    this.producer = client.producer({ ...PRODUCER_OPTIONS, transactionalId, transactionTimeoutMs: TIMEOUT_MS });
  }

  async init(): Promise<void> {
    const { cluster } = this.client;
    await this.#repeat(() => this.producer.initTransactions());
    await this.#repeat(async () => {
      const features = await cluster.features(await cluster.coordinator('transaction', this.transactionalId));
      this.#version = features.get('transaction.version') ?? 0;
    });
  }

  /** Runs `write` in a transaction, which aborts if `write` rejects or resolves with false. Returns whether it committed. */
  async run(write: (transaction: Transaction) => Promise<boolean>): Promise<boolean> {
    const { host, producer, state } = this;
    const { sim } = host;
    const transaction = this.ledger.begin();
    const name = `T${transaction.id} of ${host.name}`;
    try {
      producer.beginTransaction();
      const isComplete = await write(transaction);
      const roll = state.isRecovering ? 100 : sim.random.below(100);
      if (roll < 2) await host.pause(TIMEOUT_MS + sim.random.below(800) - 200);
      else if (roll < 40) await host.pause(sim.random.below(roll < 8 ? 900 : 60));
      if (isComplete && (state.isRecovering || sim.random.chance(78))) {
        transaction.outcome = 'in doubt';
        await this.#retry(() => producer.commitTransaction());
        transaction.outcome = 'committed';
        state.acknowledged += 1;
        sim.recordFault(`commit with transaction version ${this.#version}`, name);
        return true;
      }
    } catch (reason) {
      this.#onError(reason);
    }
    await this.#repeat(() => producer.abortTransaction());
    transaction.outcome = 'aborted';
    sim.recordFault('abort', name);
    return false;
  }

  async #retry(call: () => Promise<void>): Promise<void> {
    for (;;) {
      try {
        return await call();
      } catch (reason) {
        if (!(reason instanceof KafkaError && reason.retriable)) throw reason;
        await this.host.pause(RETRY_MS);
      }
    }
  }

  /** Retries a call. After a permanent error the process exits, and the promise never settles. */
  async #repeat(call: () => Promise<void>): Promise<void> {
    try {
      await this.#retry(call);
    } catch (reason) {
      this.#onError(reason);
      const isFenced = reason instanceof KafkaError && reason.is('PRODUCER_FENCED');
      if (isFenced) this.host.sim.recordFault('fenced producer', this.host.name);
      if (this.host.alive) this.host.crash(true);
      await this.host.pause(0);
    }
  }

  #onError(reason: unknown): void {
    const { sim, name, alive } = this.host;
    sim.trace(`${name}: ${String(reason)}`);
    if (alive && (!(reason instanceof KafkaError) || UNEXPECTED_ERRORS.includes(reason.code)))
      this.state.violations.push(`${name} failed: ${String(reason)}`);
  }
}
