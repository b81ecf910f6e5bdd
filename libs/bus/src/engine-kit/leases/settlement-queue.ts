import type { Timer } from '@trunkline/kernel';
import type { SubscriptionOptions } from '../../core/engine.js';
import type { Lease, LeaseSource, Settlement } from './lease-source.js';
import { type LeaseOperationDependencies, LeaseOperationRunner } from './lease-operation-runner.js';

/** A call of this size already spreads its fixed cost. */
const LARGE_BATCH = 512;

export interface SettlementDependencies<L extends Lease> extends LeaseOperationDependencies {
  readonly source: LeaseSource<L>;
  /** How long accepted messages without a key may wait for more settlements. No other message waits for them. */
  readonly lingerMs: number;
  /** The store has applied these settlements. */
  readonly stored: (settlements: readonly Settlement<L>[], roundTripMs: number) => void;
}

/** Sends settlements in order. Those that are added while a call is in flight share the next call. */
export class SettlementQueue<L extends Lease> {
  readonly #call: LeaseOperationRunner;
  #waiting: Settlement<L>[] = [];
  #sent: readonly Settlement<L>[] = [];
  #isClosed = false;
  /** Set while `close` retries for finished messages. */
  #onAcknowledged: ((isStored: boolean) => void) | undefined;
  #isDue = false;
  #linger: Timer | undefined;

  constructor(private readonly deps: SettlementDependencies<L>) {
    this.#call = new LeaseOperationRunner('settle', deps);
  }

  /** The settlements that the store has not confirmed. */
  get size(): number {
    return this.#waiting.length + this.#sent.length;
  }

  /** The settlements that wait for a later call. */
  get unsent(): number {
    return this.#waiting.length;
  }

  get failure(): string | undefined {
    return this.#call.failure;
  }

  get hasFailed(): boolean {
    return this.#call.hasFailed;
  }

  add(settlement: Settlement<L>): void {
    const { clock, changed, lingerMs } = this.deps;
    const isLarge = this.#waiting.push(settlement) >= LARGE_BATCH;
    this.#isDue ||= lingerMs === 0 || isLarge || settlement.kind !== 'accept' || settlement.lease.delivery.key !== null;
    if (this.#isDue) return;
    this.#linger ??= clock.after(lingerMs, () => {
      this.#isDue = true;
      changed();
    });
  }

  flush(): void {
    // After a failure at the end of `close`, the remaining leases are left to expire.
    if (this.#isClosed && this.hasFailed) return this.#call.endBackoff();
    if (!this.#isDue || !this.#call.canStart) return;
    const { clock, source } = this.deps;
    const batch = this.#waiting;
    const sentMs = clock.monotonicMs();
    this.#waiting = [];
    this.#isDue = false;
    this.#linger?.cancel();
    this.#linger = undefined;
    this.#sent = batch;
    void this.#call.run(
      () => source.settle(batch),
      () => {
        this.#sent = [];
        if (this.#onAcknowledged !== undefined && !this.#hasAccepted()) this.#onAcknowledged(true);
        this.deps.stored(batch, clock.monotonicMs() - sentMs);
      },
      ({ retriable }) => {
        if (!retriable) this.#onAcknowledged?.(false);
        this.#sent = [];
        this.#waiting = batch.concat(this.#waiting);
        this.#isDue = true;
      },
    );
  }

  /** Sends what is left, without a linger or a backoff. It retries only while `awaitAcks` waits for finished messages. */
  async close(awaitAcks: SubscriptionOptions['awaitAcks']): Promise<void> {
    this.#isDue = this.#waiting.length > 0;
    this.#call.reset();
    this.flush();
    if (this.#hasAccepted()) await awaitAcks?.(new Promise((resolve) => (this.#onAcknowledged = resolve)));
    this.#isClosed = true;
    this.#call.endBackoff();
  }

  #hasAccepted(): boolean {
    return [this.#sent, this.#waiting].some((settlements) => settlements.some(({ kind }) => kind === 'accept'));
  }
}
