import { messageBytes } from '@trunkline/bus/internal';
import { type Logger, asError } from '@trunkline/kernel';
import type { MessageSummary } from '../payloads/api-types.js';
import type { PayloadDecoder } from '../payloads/decoder.js';
import type { JobView } from './api-types.js';
import type { QueueBackend } from './queue-backend.js';

const CACHED_MAX = 2_000;
/** One call stops reading at this size. The next call continues with the remaining jobs. */
const BYTES_MAX = 16_777_216;

export type JobPreview = Pick<MessageSummary, 'preview' | 'key'>;

/** The keys of listed jobs and the beginnings of their payloads. A list that is polled reads only what has changed. */
export class JobPreviews {
  /** Undefined for a job whose message is no longer stored. */
  readonly #cached = new Map<string, JobPreview | undefined>();

  constructor(
    private readonly decoder: PayloadDecoder,
    private readonly logger: Logger,
  ) {}

  /** By id. Never rejects, because a payload that cannot be read must not hide its job. */
  async of(
    queue: string,
    backend: QueueBackend,
    jobs: readonly JobView[],
    signal: AbortSignal,
  ): Promise<ReadonlyMap<string, JobPreview | undefined>> {
    // An id can be used again, and a retry can correct the payload.
    const keys = new Map(
      jobs.map(({ id, state, attempt, times }) => [id, JSON.stringify([queue, id, state, attempt, times])]),
    );
    const missing = [...keys].filter(([, key]) => !this.#cached.has(key)).map(([id]) => id);
    let bytes = 0;
    try {
      for await (const { id, record } of missing.length === 0 ? [] : backend.records(missing, signal)) {
        if (signal.aborted) break;
        this.#cached.set(keys.get(id)!, record && this.decoder.summary(record));
        bytes += record === undefined ? 0 : messageBytes(record);
        if (bytes > BYTES_MAX) break;
      }
    } catch (reason) {
      this.logger.debug('the console cannot read the payloads of jobs', { queue, error: asError(reason).message });
    }
    const previews = new Map([...keys].map(([id, key]) => [id, this.#cached.get(key)]));
    for (const oldest of this.#cached.keys()) {
      if (this.#cached.size <= CACHED_MAX) break;
      this.#cached.delete(oldest);
    }
    return previews;
  }
}
