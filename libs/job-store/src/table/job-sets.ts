import { ObjectHeap } from '@trunkline/kernel';
import { JOB_STATES, type JobState } from '../job-states.js';
import { JOB_LIMITS } from '../limits.js';
import type { JobSetInfo } from '../set-types.js';
import type { NameQuery } from '../tenant-types.js';
import type { ChangeTracker } from './change-tracker.js';
import { JournaledMap } from './journaled-map.js';
import { type NamePage, pageByName, sortKeyOf } from './name-order.js';
import { Names } from './names.js';
import { NONE } from './rows.js';

/** Estimates. */
const SET_BYTES = 400;
const NAME_BYTES = 100;

/** The counters of a set. It has no list of members, so a member costs only a number in its row. */
export class JobSet {
  state: JobSetInfo['state'] = 'open';
  isCancelled = false;
  idleSinceMs = 0;
  /** By state code. Those of the finished states are journaled, and the others are counted again by a replay. */
  readonly counts = JOB_STATES.map(() => 0);
  unfinished = 0;
  /** The slot of its unfinished seal, or `NONE`. */
  seal = NONE;
  heapIndex = NONE;
  readonly sortKey: string;

  constructor(readonly name: string) {
    this.sortKey = sortKeyOf(name);
  }

  get isIdle(): boolean {
    return this.unfinished === 0 && this.seal === NONE;
  }

  describe(): JobSetInfo {
    const counts = Object.fromEntries(JOB_STATES.map((state, code) => [state, this.counts[code]!]));
    const { name, state, isCancelled } = this;
    return { name, state, isCancelled, counts: counts as Record<JobState, number> };
  }
}

/** The sets of a queue. A finished job keeps the name of its set after the set has been forgotten. */
export class JobSets {
  readonly names = new Names();
  readonly byName: JournaledMap<string, JobSet>;
  readonly #idle = new ObjectHeap<JobSet>((a, b) =>
    a.idleSinceMs === b.idleSinceMs ? a.sortKey < b.sortKey : a.idleSinceMs < b.idleSinceMs,
  );

  constructor(changes: ChangeTracker) {
    this.byName = new JournaledMap(changes, ({ name }) => SET_BYTES + 2 * name.length);
  }

  get sizeBytes(): number {
    return this.byName.sizeBytes + (this.names.size - 1) * NAME_BYTES;
  }

  /** When the set that has been idle longest must be forgotten. */
  get forgetAtMs(): number {
    if (this.#idle.size > JOB_LIMITS.idleSetsMax) return -Infinity;
    return (this.#idle.first?.idleSinceMs ?? Infinity) + JOB_LIMITS.idleSetMs;
  }

  /** By the number of its name. */
  at(number: number): JobSet | undefined {
    return this.byName.get(this.names.nameOf(number));
  }

  list(query: NameQuery): NamePage<JobSetInfo> {
    return pageByName(this.byName.entries.values(), query, (set) => set.describe());
  }

  /** Creates it if necessary. It is not forgotten until `rest` finds it idle. */
  open(name: string): JobSet {
    let set = this.byName.get(name);
    if (set === undefined) this.byName.set(name, (set = new JobSet(name)));
    else this.#idle.remove(set);
    return set;
  }

  /** Journals the set, and starts its idle time if nothing in it is unfinished. */
  rest(set: JobSet, nowMs: number): void {
    this.byName.changed(set.name);
    if (!set.isIdle) return;
    set.idleSinceMs = nowMs;
    this.#idle.put(set);
  }

  /** A finished member no longer counts. Its set may have been forgotten since, and even created again. */
  uncount(number: number, state: number): void {
    this.uncountIn(this.names.nameOf(number), state);
  }

  uncountIn(name: string, state: number): void {
    const set = this.byName.get(name);
    if (set === undefined || set.counts[state] === 0) return;
    set.counts[state]! -= 1;
    this.byName.changed(set.name);
  }

  forgetOldest(): void {
    const set = this.#idle.first!;
    this.#idle.remove(set);
    this.byName.set(set.name, undefined);
  }

  /** For a replay, after the members have been counted. */
  restore(): void {
    for (const set of this.byName.entries.values()) if (set.isIdle) this.#idle.put(set);
  }
}
