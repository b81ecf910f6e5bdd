import type { ClaimedJob } from '@trunkline/bus/engine';
import type { JobSettlement } from '@trunkline/job-store';
import { NumberMap, bytesEqual } from '@trunkline/kernel';

interface HeldLease {
  readonly offset: number;
  readonly hasKey: boolean;
  /** If its claim has several jobs of its key: the settlements of those that have ended. They all share this list. */
  settledOfKey: JobSettlement[] | undefined;
}

/**
 * The leases that a worker holds in one partition. If Redis loses a settlement, it has a lease that the worker does not
 * hold. That is an orphan: it would block its key until `leaseMs` has passed.
 */
export class HeldLeases {
  readonly #held = new NumberMap<HeldLease>();
  /** By token. Running one of these jobs again would put it after a later job of its key, so its outcome is resent. */
  readonly #resendable = new Map<number, JobSettlement>();
  /** The tokens of jobs with a key whose claim Redis may have lost, by offset. */
  readonly #doubtful = new Map<number, number>();
  #mayHaveOrphans = false;
  #settledDuringSearch: Set<number> | undefined;

  /** Whether `endOrphans` should be called. */
  get needsSearch(): boolean {
    return this.#mayHaveOrphans && this.#settledDuringSearch === undefined;
  }

  /** Takes the jobs of one claim, in which those of a key are adjacent. */
  add(jobs: readonly ClaimedJob[]): void {
    if (jobs.some(({ crashes, record }) => crashes > 0 || this.#doubtful.has(record.offset)))
      this.#forgetSuperseded(jobs);
    let previous: HeldLease | undefined;
    let previousKey: Uint8Array | null = null;
    for (const { token, record } of jobs) {
      const { key, offset } = record;
      const hasSameKey = key !== null && previousKey !== null && bytesEqual(key, previousKey);
      previous = {
        offset,
        hasKey: key !== null,
        settledOfKey: hasSameKey ? (previous!.settledOfKey ??= []) : undefined,
      };
      previousKey = key;
      this.#held.set(token, previous);
    }
  }

  /** Call it once Redis has confirmed the settlements. */
  remove(settlements: readonly JobSettlement[]): void {
    for (const settlement of settlements) {
      this.#held.get(settlement.token)?.settledOfKey?.push(settlement);
      this.#held.delete(settlement.token);
      this.#settledDuringSearch?.add(settlement.token);
    }
  }

  /** Redis may have lost the latest settlements. */
  suspectLoss(): void {
    this.#mayHaveOrphans = true;
    for (const token of this.#held.keys()) {
      const { hasKey, offset } = this.#held.get(token)!;
      if (hasKey) this.#doubtful.set(offset, token);
    }
    for (const settled of new Set(this.#held.values().map(({ settledOfKey }) => settledOfKey)))
      for (const settlement of settled ?? []) this.#resendable.set(settlement.token, settlement);
  }

  /**
   * Resolves with the number of orphans that it has ended. `listStored` resolves with the tokens of the worker's leases
   * in Redis, once every claim that it may have seen has been added.
   */
  async endOrphans(
    listStored: () => Promise<readonly number[]>,
    settle: (settlements: readonly JobSettlement[]) => Promise<void>,
  ): Promise<number> {
    const settled = (this.#settledDuringSearch = new Set());
    this.#mayHaveOrphans = false;
    try {
      const stored = new Set(await listStored());
      const orphans = [...stored].filter((token) => this.#held.get(token) === undefined && !settled.has(token));
      for (const [offset, token] of this.#doubtful)
        if (stored.has(token) || this.#held.get(token) === undefined) this.#doubtful.delete(offset);
      // An orphan may be all that keeps other workers from the key of a job that is running here without a lease.
      if (orphans.length > 0 && this.#doubtful.size > 0) {
        this.#mayHaveOrphans = true;
        return 0;
      }
      const release = (token: number): JobSettlement => ({ kind: 'release', token, hasStarted: true });
      await settle(orphans.toSorted((a, b) => a - b).map((token) => this.#resendable.get(token) ?? release(token)));
      if (!this.#mayHaveOrphans) this.#resendable.clear();
      return orphans.length;
    } catch (reason) {
      this.#mayHaveOrphans = true;
      throw reason;
    } finally {
      this.#settledDuringSearch = undefined;
    }
  }

  /** A run whose lease has expired or was lost may continue under the job's next lease. The earlier one is then never settled. */
  #forgetSuperseded(jobs: readonly ClaimedJob[]): void {
    const offsets = new Set(jobs.map(({ record }) => record.offset));
    for (const token of this.#held.keys()) if (offsets.has(this.#held.get(token)!.offset)) this.#held.delete(token);
  }
}
