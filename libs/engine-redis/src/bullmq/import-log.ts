import { createHash } from 'node:crypto';
import { type BusEngine, TrunklineError, readHistory } from '@trunkline/bus/engine';
import { fromUtf8, utf8 } from '@trunkline/kernel';
import { nodeClock } from '@trunkline/platform';
import type { PriorityMap } from './priorities.js';
import type { SourceJob } from './source.js';

/** One record of the log, as JSON. */
interface Batch {
  readonly source: string;
  readonly jobs: readonly string[];
  readonly priorities: readonly (readonly [priority: number, level: number])[];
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
    this.#channel = `${queue}.tl-imports`;
  }

  /** It creates nothing. */
  async load(signal: AbortSignal): Promise<void> {
    const { engine } = this;
    if (!(await engine.capabilities.hasChannel!(this.#channel))) return;
    for await (const { value, offset } of readHistory({ engine, clock: nodeClock }, this.#channel, {}, signal)) {
      try {
        this.#apply(JSON.parse(fromUtf8(value!)) as Batch);
      } catch (cause) {
        throw new TrunklineError('DECODE_FAILED', `offset ${offset} of ${this.#channel} is not a record of an import`, {
          cause,
        });
      }
    }
    signal.throwIfAborted();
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
    const value = utf8(JSON.stringify({ source: this.source, jobs: jobs.map(identityOf), priorities } satisfies Batch));
    // Compaction keeps one record for each key.
    const key = utf8(createHash('sha256').update(value).digest('base64url'));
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
