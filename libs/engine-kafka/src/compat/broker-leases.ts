import type { ClaimRequest, Lease, Settlement, SubscriptionOptions } from '@trunkline/bus/engine';
import { type Cluster, LeaseConsumer, type LeasedRecord } from '@trunkline/client';
import { type Timer, soon } from '@trunkline/kernel';
import { deliveryOf } from '../delivery.js';
import { asTrunklineError } from '../errors.js';
import type { KafkaSettings } from '../options.js';
import { READY_TIMEOUT_MS } from '../readiness.js';
import { decodeJobState, encodeJobState, withJobState } from '../leases/job-state.js';
import type { LeaseMember, LeaseSink } from '../leases/lease-member.js';

export interface BrokerLease extends Lease {
  readonly record: LeasedRecord;
}

interface OpenClaim {
  readonly request: ClaimRequest;
  readonly resolve: (leases: readonly BrokerLease[]) => void;
  readonly timer: Timer;
}

/** A claim waits for at most this share of a lease, because the dispatcher counts the lease from its start. */
const CLAIM_SHARE = 1 / 10;
/** Other members may take the preferred jobs first, so a claim that is limited to them ends early. */
const PRIORITY_CHECK_MS = 25;
/** A shorter interruption, such as a leader change, is not a failure. */
const ERROR_GRACE_MS = 500;
const PREFERRED_PER_NORMAL = 7;
const NONE: readonly BrokerLease[] = [];

/** Leases jobs through the extension of Trunkline's broker, which keeps their order, delays and state. */
export class BrokerLeases implements LeaseMember<BrokerLease> {
  readonly leaseMs: number;
  readonly delaysReleases = true;
  readonly #consumer: LeaseConsumer;
  readonly #preferred: readonly string[];
  readonly #normal: readonly string[];
  #arrived: BrokerLease[] = [];
  #claim: OpenClaim | undefined;
  /** The normal jobs that the preferred ones have earned. On a cluster, either kind can end a claim on its own. */
  #normalCredit = 0;
  /** How many of the latest claim's jobs should be normal ones. */
  #normalTurns = 0;

  constructor(
    private readonly cluster: Cluster,
    settings: KafkaSettings,
    groupId: string,
    private readonly options: SubscriptionOptions,
    private readonly sink: LeaseSink<BrokerLease>,
  ) {
    const { channels, preferred = [], order, from } = options;
    this.leaseMs = settings.sessionTimeoutMs;
    this.#preferred = channels.filter((channel) => preferred.includes(channel));
    this.#normal = channels.filter((channel) => !preferred.includes(channel));
    this.#consumer = new LeaseConsumer(cluster, {
      groupId,
      topics: channels,
      order: order === 'none' ? 'none' : 'key',
      from,
      leaseMs: this.leaseMs,
      onRecords: (records) => this.#onRecords(records),
      onLost: (records) => this.#onLost(new Set(records)),
    });
  }

  get lastError(): string | undefined {
    const { error, stalledMs } = this.#consumer.status();
    if (error === undefined || (error.retriable && stalledMs < ERROR_GRACE_MS)) return undefined;
    return asTrunklineError(error).detail;
  }

  ready(): Promise<void> {
    return this.#consumer.ready(READY_TIMEOUT_MS);
  }

  hasAvailable(): boolean {
    return this.options.channels.some((channel) => this.#consumer.hasAvailable(channel));
  }

  claim(request: ClaimRequest): Promise<readonly BrokerLease[]> {
    const { count } = request;
    const isNormalLimited = this.#hasPreferredJobs();
    const share = count / (PREFERRED_PER_NORMAL + 1);
    // A faster broker of the preferred jobs would end every claim, so overdue normal jobs get one to themselves.
    const isOverdue = this.#normalCredit > 1 + share;
    this.#normalCredit = Math.min(this.#normalCredit, 1 + share);
    this.#normalTurns = Math.max(0, Math.min(count, Math.floor(this.#normalCredit + share)));
    const hasNormalJobs = this.#normal.some((channel) => this.#consumer.hasAvailable(channel));
    const reserved = isOverdue ? count : this.#normalTurns;
    this.#demand(this.#preferred, isNormalLimited && hasNormalJobs ? count - reserved : count, request);
    this.#demand(this.#normal, isNormalLimited ? this.#normalTurns : count, request);
    const waitMs = isNormalLimited ? PRIORITY_CHECK_MS : this.leaseMs * CLAIM_SHARE;
    return new Promise((resolve) => {
      this.#claim = { request, resolve, timer: this.cluster.after(waitMs, () => this.cancelClaim()) };
    });
  }

  cancelClaim(): void {
    this.#endClaim(NONE);
  }

  settle(settlements: readonly Settlement<BrokerLease>[]): Promise<void> {
    for (const settlement of settlements) {
      const { record, delivery } = settlement.lease;
      if (settlement.kind === 'accept') this.#consumer.accept(record);
      else if (settlement.kind === 'release' && settlement.delayMs === undefined) this.#consumer.giveBack(record);
      else {
        // The broker resets its own count of lost leases, and would not count one that expired only here.
        const { attempt, failures } = settlement.kind === 'retry' ? settlement : delivery;
        const isExpired = settlement.kind === 'expire';
        const crashes = settlement.kind === 'retry' ? 0 : (delivery.crashes ?? 0) + Number(isExpired);
        const state = encodeJobState({ attempt, failures, crashes });
        this.#consumer.release(record, { delayMs: isExpired ? 0 : Math.ceil(settlement.delayMs ?? 0), state });
      }
    }
    return this.#consumer.flush();
  }

  /** The consumer renews its leases itself, and reports those that it loses. */
  renew(): Promise<readonly BrokerLease[]> {
    return Promise.resolve(NONE);
  }

  holds({ record }: BrokerLease): boolean {
    return this.#consumer.holds(record);
  }

  async close(): Promise<void> {
    this.cancelClaim();
    await this.#consumer.close();
  }

  #hasPreferredJobs(): boolean {
    return this.#preferred.some((channel) => this.#consumer.hasAvailable(channel));
  }

  #demand(channels: readonly string[], count: number, { runMax }: Pick<ClaimRequest, 'runMax'>): void {
    for (const channel of channels) this.#consumer.setDemand(channel, count, runMax);
  }

  #endClaim(leases: readonly BrokerLease[]): void {
    const claim = this.#claim;
    if (claim === undefined) return;
    this.#claim = undefined;
    claim.timer.cancel();
    this.#demand(this.options.channels, 0, claim.request);
    if (leases.length === 0) this.sink.wake();
    claim.resolve(leases);
  }

  /** The partitions of one response are passed on together. */
  #onRecords(records: readonly LeasedRecord[]): void {
    if (this.#arrived.length === 0) soon(() => this.#passOn());
    for (const record of records) this.#arrived.push(leaseOf(record));
  }

  #onLost(records: ReadonlySet<LeasedRecord>): void {
    this.#arrived = this.#arrived.filter(({ record }) => !records.has(record));
    this.sink.lose(({ record }) => records.has(record));
  }

  #passOn(): void {
    const arrived = this.#arrived;
    if (arrived.length === 0) return;
    this.#arrived = [];
    const claim = this.#claim;
    const leases = this.#preferred.length === 0 ? arrived : this.#byPriority(arrived, claim?.request.count ?? 0);
    if (claim === undefined) this.sink.offer(leases, this.cluster.ports.clock.monotonicMs());
    else this.#endClaim(leases);
  }

  /** Every channel may have been asked for the whole claim, so the excess goes back. A run is cut only at its end. */
  #byPriority(arrived: readonly BrokerLease[], count: number): readonly BrokerLease[] {
    const preferred = arrived.filter(({ record }) => this.#preferred.includes(record.topic));
    const normal = arrived.filter(({ record }) => !this.#preferred.includes(record.topic));
    const unclaimed = this.#hasPreferredJobs() ? 0 : count - preferred.length;
    const keptNormal = Math.min(normal.length, count, Math.max(this.#normalTurns, unclaimed));
    for (const { record } of [...preferred.splice(count - keptNormal), ...normal.splice(keptNormal)]) {
      this.#consumer.giveBack(record);
    }
    this.#normalCredit += preferred.length / PREFERRED_PER_NORMAL - Math.min(keptNormal, this.#normalTurns);
    return [...preferred, ...normal];
  }
}

function leaseOf(record: LeasedRecord): BrokerLease {
  const delivery = deliveryOf(record);
  if (record.fencingToken !== undefined) delivery.fencingToken = record.fencingToken;
  if (record.state === null && record.lostCount === 0) return { record, delivery };
  const state = decodeJobState(record.state);
  return { record, delivery: withJobState(delivery, state, state.crashes + record.lostCount) };
}
