import { TrunklineError } from '@trunkline/bus/engine';
import type { Connection } from '../connection/connection.js';
import { type JobKeys, type PartitionKeys, jobKeys } from '../keys.js';
import type { RedisSettings } from '../options.js';
import { type Packable, packValues, ValueReader } from '../message-pack.js';
import { JOB_REQUEST, type JobScript } from './scripts.js';
import { SharedScript } from './shared-script.js';

/** The most jobs, leases or ids that one script takes. */
export const STEP_JOBS = 1_000;

/** Runs the scripts of the job store on one partition. lua/lib/request.lua describes the protocol. */
export class JobPartition {
  readonly jobKeys: JobKeys;
  readonly lookups = new SharedScript((args) => this.request('lookup', args), STEP_JOBS);
  readonly records = new SharedScript((args) => this.request('record', args), STEP_JOBS);
  readonly progress = new SharedScript((args) => this.request('progress', args), STEP_JOBS);
  readonly changes = new SharedScript((args) => this.requestDurably('change', args), STEP_JOBS);
  readonly #scriptKeys: readonly string[];

  constructor(
    private readonly connection: Connection,
    private readonly settings: RedisSettings,
    readonly keys: PartitionKeys,
    /** Carries the writes that wait for replicas or disks. That wait blocks a connection, and covers only its writes. */
    private readonly writes: Connection = connection,
  ) {
    this.jobKeys = jobKeys(keys);
    this.#scriptKeys = [keys.log, keys.end, keys.due, ...this.jobKeys.all];
  }

  /** Resolves with a reader of the result. Rejects with `UNSUPPORTED` if the store does not own the partition. */
  async request(
    script: JobScript,
    args: readonly Packable[],
    connection: Connection = this.connection,
  ): Promise<ValueReader> {
    const result = await this.requestIfOwned(script, args, connection);
    if (result !== undefined) return result;
    const detail = `queue ${this.keys.channel} no longer belongs to the job store: other workers own its partitions`;
    throw new TrunklineError('UNSUPPORTED', detail);
  }

  /** Like `request`, but resolves only once the change is safe: see {@link Connection.durably}. */
  requestDurably(script: JobScript, args: readonly Packable[]): Promise<ValueReader> {
    return this.writes.durably(this.keys.log, () => this.request(script, args, this.writes));
  }

  /** Whether settlements wait for the copies that the option `waitAof` requires. */
  get settlesDurably(): boolean {
    return this.settings.waitAof > 0;
  }

  /**
   * Repeats a script until it has passed all jobs, and resolves with the total of its counts. It takes the first seq and
   * a bound (0 at first) after `args`, and returns a count, the next seq or 0, and the bound.
   */
  async removeInSteps(script: JobScript, args: readonly Packable[]): Promise<number> {
    let count = 0;
    for (let [from, bound] = [1, 0]; from > 0;) {
      const reader = await this.requestDurably(script, [...args, from, bound]);
      reader.count();
      count += reader.integer();
      [from, bound] = [reader.integer(), reader.integer()];
    }
    return count;
  }

  async requestIfOwned(
    script: JobScript,
    args: readonly Packable[],
    connection: Connection = this.connection,
  ): Promise<ValueReader | undefined> {
    const packed = packValues(args);
    for (let target: readonly number[] = []; ;) {
      const timeMs = this.settings.jobTimeMs?.() ?? '';
      const reply = await connection.run(JOB_REQUEST, this.#scriptKeys, [packed, timeMs, script, ...target], true);
      if (reply === 0) return undefined;
      if (Array.isArray(reply)) target = reply as readonly number[];
      else return new ValueReader(reply as Buffer);
    }
  }
}

/** Splits items into the batches that one script takes. */
export function stepsOf<T>(items: readonly T[]): (readonly T[])[] {
  const steps: (readonly T[])[] = [];
  for (let at = 0; at < items.length; at += STEP_JOBS) steps.push(items.slice(at, at + STEP_JOBS));
  return steps;
}
