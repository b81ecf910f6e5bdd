import { utf8 } from '@trunkline/kernel';
import { kindNumbers } from './claim.js';
import { JOB_LIMITS, STEPS_MAX } from './limits.js';
import { listSlots } from './list-jobs.js';
import { type MachineJob, type MachinePage, countJobs, describeJob, isVisible, keyTimes, statsOf } from './queries.js';
import type { JobSetInfo } from './set-types.js';
import type { JobTable } from './table/job-table.js';
import type { NamePage } from './table/name-order.js';
import { RecentSlots } from './table/recent-slots.js';
import { FREE, NONE } from './table/rows.js';
import type { NameQuery, TenantInfo } from './tenant-types.js';
import type { JobAdmission, JobScope, JobStats, KeyTimes, JobQuery, Now } from './types.js';

/** The operations of a `JobMachine` that change nothing. */
export class MachineView {
  readonly #recent = new RecentSlots();

  constructor(protected table: JobTable) {}

  /** The first offset that has not been added or skipped. */
  get nextOffset(): number {
    return this.table.counters.nextOffset;
  }

  /** The unfinished jobs, and the finished ones that are kept. */
  get size(): number {
    return this.table.rows.size;
  }

  get unfinishedCount(): number {
    const { rows, finished, failed } = this.table;
    return rows.size - finished.size - failed.size;
  }

  /** An estimate of the memory that the jobs need. */
  get sizeBytes(): number {
    return this.table.sizeBytes;
  }

  /** The part of `sizeBytes` that the jobs have grown by since their admission. */
  get grownBytes(): number {
    return this.table.grownBytes;
  }

  /** True until a job has been leased, changed, replaced, skipped or imported. Until then, the records tell the whole state. */
  get isUntouched(): boolean {
    return this.table.counters.touched === 0;
  }

  get hasLeases(): boolean {
    return this.table.leases.size > 0;
  }

  get hasChanges(): boolean {
    return this.table.changes.hasChanges;
  }

  /** Whether a claim of these kinds would get a job. */
  hasAvailable(kinds?: readonly string[], takesInternal = false): boolean {
    if (takesInternal && this.table.ready.internal.size > 0) return true;
    return kindNumbers(this.table, kinds).some((kind) => this.table.ready.has(kind));
  }

  /** Whether another job with the same key, at any priority, waits for the job that is leased under `token`. */
  hasSuccessor(token: number): boolean {
    const { leases, keys, rows } = this.table;
    const slot = leases.get(token)?.slot;
    if (slot === undefined || keys.next(slot) === NONE) return false;
    return keys.next(slot) !== keys.first(rows.key[slot]!) || keys.rivalsOf(slot).length > 0;
  }

  lookup(id: string): MachineJob | undefined {
    const slot = this.table.ids.find(utf8(id));
    return slot === NONE ? undefined : this.#describe(slot);
  }

  /** Scans all jobs, unless `list` or `lookup` has recently returned this one. */
  at(offset: number): MachineJob | undefined {
    const { table } = this;
    const { rows } = table;
    const matches = (slot: number): boolean => rows.offset[slot] === offset && isVisible(table, slot);
    const recent = this.#recent.get(offset);
    const isCurrent = recent !== undefined && rows.state[recent] !== FREE && matches(recent);
    const slot = isCurrent ? recent : rows.select(matches, 1)[0];
    return slot === undefined ? undefined : describeJob(table, slot);
  }

  /** Whether a job has expired and waits for a worker to report that. */
  hasExpiredJobs(now: Now): boolean {
    return this.table.expiries.havePassed(1, now.wallMs);
  }

  list(query: JobQuery): MachinePage {
    const skip = Math.min(query.skip ?? 0, STEPS_MAX);
    const end = skip + Math.min(query.limit, JOB_LIMITS.pageSizeMax);
    const slots = listSlots(this.table, query, end + 1);
    const jobs = slots.slice(skip, end).map((slot) => this.#describe(slot));
    const skipped = Math.min(skip, slots.length);
    const page = { jobs, hasMore: slots.length > end, ...(skipped > 0 && { skipped }) };
    if (query.withRecords !== true) return page;
    let [recordCount, bytes] = [0, 0];
    for (const { payload } of jobs) {
      if (payload !== undefined) bytes += this.table.rows.bytes[slots[skip + recordCount]!]!;
      if (bytes > JOB_LIMITS.pageRecordBytes) break;
      recordCount += 1;
    }
    return { ...page, recordCount };
  }

  /** Scans all jobs, unless the scope is empty. */
  counts(scope: JobScope): JobStats['counts'] {
    return countJobs(this.table, scope);
  }

  stats(now: Now): JobStats {
    return statsOf(this.table, now.wallMs);
  }

  /** For a key without a tenant. */
  keyTimes(key: Uint8Array): KeyTimes {
    return keyTimes(this.table, key);
  }

  /** What became of a record that has been added. */
  admission(offset: number): JobAdmission {
    return this.table.discards.admissionOf(offset);
  }

  tenant(name: string): TenantInfo | undefined {
    return this.table.tenants.get(name);
  }

  /** Scans all tenants. */
  listTenants(query: NameQuery): NamePage<TenantInfo> {
    return this.table.tenants.list(query);
  }

  set(name: string): JobSetInfo | undefined {
    return this.table.sets.byName.get(name)?.describe();
  }

  /** Scans all sets. */
  listSets(query: NameQuery): NamePage<JobSetInfo> {
    return this.table.sets.list(query);
  }

  #describe(slot: number): MachineJob {
    this.#recent.set(this.table.rows.offset[slot]!, slot);
    return describeJob(this.table, slot);
  }
}
