import { createHash } from 'node:crypto';
import { type BusEngine, TrunklineError, readHistory } from '@trunkline/bus/engine';
import { channelFor, fromUtf8, utf8 } from '@trunkline/kernel';
import { nodeClock } from '@trunkline/platform';
import type { PriorityMap } from './priorities.js';
import type { LeftCounts, SourceJob } from './source.js';

/** How many of the newest records are searched for a checkpoint. Several sources can share a log. */
const TAIL_RECORDS = 32;

/** States that every job of one version of the source was imported, and holds what a report needs. */
export interface Checkpoint {
  readonly version: string;
  readonly jobs: number;
  readonly left: LeftCounts;
  readonly priorities: Batch['priorities'];
}

/** One record of the log, as JSON. */
interface Batch {
  readonly source: string;
  readonly jobs: readonly string[];
  readonly priorities: readonly (readonly [priority: number, level: number])[];
  readonly checkpoint?: Checkpoint;
}

/**
 * The jobs that were imported into a queue, in the compacted topic `<queue>.tl-imports`. The queue itself forgets a job
 * soon after it has finished.
 */
export class ImportLog {
  /** The levels that earlier imports from this source have used. */
  readonly priorities = new Map<number, number>();
  readonly #channel: string;
  readonly #own = new Set<string>();
  readonly #others = new Set<string>();

  constructor(
    private readonly engine: BusEngine,
    queue: string,
    private readonly source: string,
  ) {
    this.#channel = channelFor(queue, 'imports');
  }

  /** It creates nothing. */
  load(signal: AbortSignal): Promise<void> {
    return this.#read(0, signal, (batch) => this.#apply(batch));
  }

  /** It reads only the end of the log, and needs no `load`. */
  async findCheckpoint(version: string, signal: AbortSignal): Promise<Checkpoint | undefined> {
    const { hasChannel, admin } = this.engine.capabilities;
    if (!(await hasChannel(this.#channel))) return undefined;
    const end = (await admin.offsetRanges(this.#channel))[0]?.end ?? 0;
    let found: Checkpoint | undefined;
    await this.#read(Math.max(0, end - TAIL_RECORDS), signal, ({ source, checkpoint }) => {
      if (source === this.source && checkpoint?.version === version) found = checkpoint;
    });
    return found;
  }

  async saveCheckpoint(checkpoint: Checkpoint): Promise<void> {
    await this.create();
    await this.#write({ source: this.source, jobs: [], priorities: [], checkpoint });
  }

  has(job: SourceJob): boolean {
    return this.#own.has(identityOf(job));
  }

  /** Whether another BullMQ queue had a job with the same id and creation time. */
  hasTwin(job: SourceJob): boolean {
    return this.#others.has(identityOf(job));
  }

  create(): Promise<void> {
    return this.engine.ensure([{ channel: this.#channel, partitions: 1, compact: true }]);
  }

  async add(jobs: readonly SourceJob[], levels: PriorityMap): Promise<void> {
    if (jobs.length === 0) return;
    const priorities = [...new Map(jobs.map(({ priority }) => [priority, levels.get(priority)!]))];
    await this.#write({ source: this.source, jobs: jobs.map(identityOf), priorities });
  }

  async #read(from: number, signal: AbortSignal, apply: (batch: Batch) => void): Promise<void> {
    const { engine } = this;
    if (!(await engine.capabilities.hasChannel(this.#channel))) return;
    const records = readHistory({ engine, clock: nodeClock }, this.#channel, { since: { offset: from } }, signal);
    for await (const { value, offset } of records) {
      try {
        apply(JSON.parse(fromUtf8(value!)) as Batch);
      } catch (cause) {
        const detail = `offset ${offset} of ${this.#channel} is not a record of an import`;
        throw new TrunklineError('DECODE_FAILED', detail, { cause });
      }
    }
    signal.throwIfAborted();
  }

  async #write(batch: Batch): Promise<void> {
    const value = utf8(JSON.stringify(batch));
    // Compaction keeps one record for each key: every batch, and the latest checkpoint of each source.
    const identity = batch.checkpoint === undefined ? value : batch.source;
    const key = utf8(createHash('sha256').update(identity).digest('base64url'));
    const headers = new Map([['content-type', utf8('application/json')]]);
    await this.engine.publish([{ channel: this.#channel, key, value, headers }]);
  }

  #apply({ source, jobs, priorities }: Batch): void {
    const isOwn = source === this.source;
    for (const job of jobs) (isOwn ? this.#own : this.#others).add(job);
    if (isOwn) for (const [priority, level] of priorities) this.priorities.set(priority, level);
  }
}

/** BullMQ reuses an id once its job is removed, so the id alone does not identify a job. */
function identityOf({ createdAtMs, id }: SourceJob): string {
  return `${createdAtMs} ${id}`;
}
