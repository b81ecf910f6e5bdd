import { JOB_LIMITS } from '@trunkline/job-store';
import { channelFor, fromUtf8, utf8 } from '@trunkline/kernel';
import type { Channels } from '../../../core/channels.js';
import type { BusContext } from '../../../core/context.js';
import type { Delivery } from '../../../core/engine.js';
import { TrunklineError } from '../../../core/errors/error.js';
import { headerNumber } from '../../../core/messages/headers.js';
import { readHistory } from '../../../engine-kit/read-history.js';
import type { AttemptOutputs, StartedJob } from './job-attempt.js';
import type { AnyTrackedQueue } from '../../tracked/job-types.js';
import type { WrittenJob } from '../../tracked/attempt-writer.js';

/** A record's key is its job's id. The time tells the jobs with one id apart, because it is kept by a migration. */
const ENQUEUED_AT = 'tl-output-enqueued-at';
const ATTEMPT = 'tl-output-attempt';
/** The position of an item within its attempt. A record without it is a checkpoint. */
const INDEX = 'tl-output-index';
/** A job's retention starts when it finishes, which can be long after it has written a record. */
const RUNNING_MS = 7 * 86_400_000;
const CLOCK_SKEW_MS = 60_000;

export interface LoggedOutputDependencies extends Pick<BusContext, 'engine' | 'clock'> {
  readonly channels: Channels;
}

type JobIdentity = Pick<StartedJob, 'id' | 'enqueuedAtMs'>;

/** The output and checkpoints of a log-based queue's jobs. They stay in `<queue>.tl-output`, also after a migration. */
export class LoggedOutput implements AttemptOutputs {
  readonly #channel: string;

  constructor(
    private readonly deps: LoggedOutputDependencies,
    private readonly queue: AnyTrackedQueue,
  ) {
    this.#channel = channelFor(queue.name, 'output');
  }

  /** False until a job has written something, and for a process whose rights do not cover the channel. */
  async exists(): Promise<boolean> {
    try {
      return await this.deps.engine.capabilities.hasChannel(this.#channel);
    } catch (reason) {
      if (TrunklineError.from(reason).code === 'ENGINE_REFUSED') return false;
      throw reason;
    }
  }

  async open(job: StartedJob): Promise<WrittenJob> {
    let bytes = 0;
    return {
      id: job.id,
      emitted: 0,
      checkpoint: job.attempt > 1 ? await this.#latestCheckpoint(job) : undefined,
      saveCheckpoint: (checkpoint) => this.#write(job, [utf8(checkpoint)]).then(() => true),
      emit: async (index, items) => {
        const total = items.reduce((sum, { length }) => sum + length, bytes);
        if (index + items.length > JOB_LIMITS.outputItemsMax || total > JOB_LIMITS.outputBytesMax) return 'full';
        await this.#write(job, items, index);
        bytes = total;
        return 'stored';
      },
    };
  }

  /** Each item of a job's output once, although a write may have been repeated. */
  async *items(job: JobIdentity, signal: AbortSignal): AsyncGenerator<{ attempt: number; record: Delivery }> {
    const counts = new Map<number, number>();
    for await (const record of this.#records(job, signal)) {
      const attempt = headerNumber(record.headers, ATTEMPT) ?? 0;
      const count = counts.get(attempt) ?? 0;
      if (headerNumber(record.headers, INDEX) !== count) continue;
      counts.set(attempt, count + 1);
      yield { attempt, record };
    }
    signal.throwIfAborted();
  }

  /** A worker that has lost its job may still write, so the latest attempt decides. */
  async #latestCheckpoint(job: JobIdentity): Promise<string | undefined> {
    let latest: { attempt: number; text: string } | undefined;
    for await (const { headers, value } of this.#records(job)) {
      const attempt = headerNumber(headers, ATTEMPT) ?? 0;
      if (value !== null && !headers.has(INDEX) && attempt >= (latest?.attempt ?? 0))
        latest = { attempt, text: fromUtf8(value) };
    }
    return latest?.text;
  }

  async *#records({ id, enqueuedAtMs }: JobIdentity, signal?: AbortSignal): AsyncGenerator<Delivery> {
    if (!(await this.exists())) return;
    const since = { timeMs: Math.max(0, enqueuedAtMs - CLOCK_SKEW_MS) };
    for await (const record of readHistory(this.deps, this.#channel, { since }, signal)) {
      const { key, headers } = record;
      if (key !== null && headerNumber(headers, ENQUEUED_AT) === enqueuedAtMs && fromUtf8(key) === id) yield record;
    }
  }

  async #write(job: StartedJob, values: readonly Uint8Array[], firstIndex?: number): Promise<void> {
    const { channels, engine } = this.deps;
    const channel = this.#channel;
    const retentionMs = this.queue.keepFinishedMs + RUNNING_MS;
    await channels.create([{ channel, partitions: 1, retentionMs }]);
    const records = values.map((value, at) => {
      const headers = new Map([
        [ENQUEUED_AT, utf8(String(job.enqueuedAtMs))],
        [ATTEMPT, utf8(String(job.attempt))],
      ]);
      if (firstIndex !== undefined) headers.set(INDEX, utf8(String(firstIndex + at)));
      return { channel, key: utf8(job.id), value, headers };
    });
    await engine.publish(records);
  }
}
