import { fromUtf8 } from '@trunkline/kernel';
import type { Delivery } from '../../../core/engine.js';
import { JobTable } from './job-table.js';
import { KEY_PREFIX, type Operation, type OperationBatch, attachmentOwner } from './operations.js';

/** What a record costs a reader besides its value. */
const RECORD_OVERHEAD_BYTES = 200;

/** A process's copy of a state log up to `position`: the jobs, and where the other records are. */
export class Replica {
  readonly table = new JobTable();
  /** The offset of each attachment, by key. */
  readonly attachments = new Map<string, number>();
  /** The keys of the operation and snapshot records that are not deleted yet. */
  readonly records = new Set<string>();
  /** The offset of the last applied record. */
  position = -1;
  /** The size of the log since anyone last wrote a snapshot. */
  tailBytes = 0;
  /** The most jobs that the table has held since then. */
  peakJobs = 0;

  get jobs(): number {
    return this.table.unfinished.size + this.table.finished.size;
  }

  /** For a record with operations, returns the results of `JobTable.apply`. Throws if the record is malformed. */
  apply({ key: keyBytes, value, offset }: Delivery): readonly number[] | undefined {
    this.position = offset;
    const key = keyBytes === null ? '' : fromUtf8(keyBytes);
    const isAttachment = key.startsWith(KEY_PREFIX.attachment);
    if (value === null) {
      (isAttachment ? this.attachments : this.records).delete(key);
      return undefined;
    }
    this.tailBytes = key.startsWith(KEY_PREFIX.snapshot)
      ? 0
      : this.tailBytes + value.byteLength + RECORD_OVERHEAD_BYTES;
    if (key.startsWith(KEY_PREFIX.snapshot)) this.peakJobs = 0;
    if (isAttachment) this.attachments.set(key, offset);
    else this.records.add(key);
    if (!key.startsWith(KEY_PREFIX.operations)) return undefined;
    const [atMs, operations] = JSON.parse(fromUtf8(value)) as OperationBatch;
    if (typeof atMs !== 'number') throw new TypeError('the record has no time');
    const results = operations.map((operation: Operation) => this.table.apply(operation, atMs));
    this.peakJobs = Math.max(this.peakJobs, this.jobs);
    this.table.trim(atMs);
    return results;
  }

  /** Removes the attachments of jobs that are no longer kept from the index, and returns their keys. */
  takeUnusedAttachments(): string[] {
    const unused: string[] = [];
    for (const key of this.attachments.keys()) {
      const { id, enqueueId } = attachmentOwner(key);
      if (this.table.get(id)?.run === enqueueId || this.table.isActive(id, enqueueId)) continue;
      this.attachments.delete(key);
      unused.push(key);
    }
    return unused;
  }
}
