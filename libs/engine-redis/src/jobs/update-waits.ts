import { randomBytes } from 'node:crypto';
import { JOB_STATES, type JobUpdate, type JobUpdates } from '@trunkline/job-store';
import type { RedisContext } from '../context.js';
import { ValueReader } from '../message-pack.js';
import { integerOf } from './arguments.js';
import { CheckedWaits } from './checked-waits.js';
import type { JobPartition } from './job-partition.js';
import { readList, readOptional } from './replies.js';

interface Wait {
  readonly after: string | undefined;
  resolve(updates: JobUpdates): void;
  reject(reason: unknown): void;
}

/** The waits of a process for a partition's updates. They share one subscription, and one request for each cursor. */
export class UpdateWaits {
  readonly #checked: CheckedWaits<Wait>;
  #unlisten: (() => void) | undefined;

  constructor(
    private readonly context: RedisContext,
    private readonly partition: JobPartition,
  ) {
    this.#checked = new CheckedWaits(context.settings.clock, Infinity, (batch) =>
      this.#checkBatch(batch).then(() => []),
    );
  }

  async wait(after: string | undefined, signal: AbortSignal): Promise<JobUpdates> {
    let wait!: Wait;
    const outcome = new Promise<JobUpdates>((resolve, reject) => (wait = { after, resolve, reject }));
    return await this.#checked.hold(wait, outcome, signal);
  }

  /** Covers lost notifications, keeps the recording on, and ends a subscription that is no longer needed. */
  checkAll(): void {
    this.#checked.check();
    if (!this.#checked.isIdle) return;
    this.#unlisten?.();
    this.#unlisten = undefined;
  }

  close(): void {
    this.#checked.close();
  }

  async #checkBatch(batch: readonly Wait[]): Promise<void> {
    const listener = (message: Buffer | undefined): void => message && this.#checked.check();
    this.#unlisten ??= await this.context.notifications.listen(this.partition.jobKeys.updates, listener);
    const reads = new Map<string | undefined, Promise<JobUpdates>>();
    await Promise.all(
      batch.map(async (wait) => {
        const { after } = wait;
        if (!reads.has(after)) reads.set(after, this.#read(after));
        const found = await reads.get(after)!;
        if (after === undefined || found.hasGap || found.updates.length > 0) wait.resolve(found);
      }),
    );
  }

  /** A cursor is an epoch and the number of its updates. */
  async #read(after: string | undefined): Promise<JobUpdates> {
    const [epoch = '', count] = after?.split(':') ?? [];
    const cursor = after === undefined ? [] : [epoch, integerOf(Number(count))];
    const reader = await this.partition.request('updates', [randomBytes(6).toString('base64url'), ...cursor]);
    reader.count();
    return {
      cursor: `${reader.text()}:${reader.integer()}`,
      hasGap: reader.integer() === 1,
      updates: readList(reader, () => readUpdate(new ValueReader(reader.string()))),
    };
  }
}

function readUpdate(reader: ValueReader): JobUpdate {
  reader.count();
  const update = {
    id: reader.text(),
    kind: reader.text(),
    state: JOB_STATES[reader.integer()]!,
    starts: reader.integer(),
  };
  const progress = readOptional(reader, () => reader.text());
  return progress === undefined ? update : { ...update, progress };
}
