import {
  JOB_LIMITS,
  JOB_STATES,
  type JobChange,
  type JobQuery,
  type JobRenewal,
  type JobSettlement,
  type JobStats,
  type LeasedState,
} from '@trunkline/jobs';
import { type Uuid, utf8 } from '@trunkline/kernel';
import {
  type DecodedJobResult,
  JOB_CHANGES,
  JOB_EXCHANGE_LIMITS,
  JOB_MOVE_STAGES,
  JOB_ORDERS,
} from '@trunkline/protocol';
import { KafkaError } from '../error.js';
import type { TopicPartition } from '../topic-partition.js';
import type { JobClient } from './job-client.js';
import { type ReceivedJob, type ReceivedJobRecord, jobOf, recordOf, statsOf } from './job-results.js';
import { clamp, settlementCalls } from './job-settlements.js';

/** Stands for a broker's memory for one token. */
const TOKEN_BYTES = 128;

/**
 * The calls on one partition of a queue that need no membership. They are retried after a leader change, and reject
 * with INVALID_TOPIC_EXCEPTION if the topic does not belong to the job store.
 *
 * Text is checked here, because a call that cannot be encoded would fail the others in its request.
 *
 * @internal
 */
export class JobPartitionClient implements TopicPartition {
  /** The topic's partitions according to the latest result. */
  partitionCount = 0;

  constructor(
    private readonly client: JobClient,
    readonly topic: string,
    readonly partition: number,
  ) {}

  /** Resolves if the topic belongs to the job store. */
  async probe(): Promise<void> {
    await this.#request({});
  }

  async lookup(id: string, withRecord: boolean): Promise<ReceivedJob | undefined> {
    if (!fits(id, JOB_LIMITS.idBytesMax)) return undefined;
    const result = await this.#request({ lookup: { id, withRecord, waits: false } });
    const job = result.jobs[0] && jobOf(result.jobs[0]);
    const record = job && recordOf(result, job.offset, this, this.client.cluster.ports.crc32c);
    return record === undefined ? job : { ...job!, record };
  }

  /** Waits until the job has finished, however long the partition is unavailable. */
  async finished(id: string, signal: AbortSignal): Promise<ReceivedJob | undefined> {
    if (!fits(id, JOB_LIMITS.idBytesMax)) return undefined;
    const lookup = { id, withRecord: false, waits: true };
    const { jobs } = await this.#request({ lookup }, { timeoutMs: Infinity, signal });
    return jobs[0] && jobOf(jobs[0]);
  }

  async record(offset: number): Promise<ReceivedJobRecord | undefined> {
    if (!Number.isSafeInteger(offset) || offset < 0) return undefined;
    return recordOf(await this.#request({ read: { offset } }), offset, this, this.client.cluster.ports.crc32c);
  }

  async list(query: JobQuery): Promise<{ readonly jobs: readonly ReceivedJob[]; readonly hasMore: boolean }> {
    const { state, kind, after } = query;
    if (kind !== undefined) requireFit('kind', kind, JOB_LIMITS.kindBytesMax);
    if (typeof after === 'string') requireFit('after', after, JOB_LIMITS.idBytesMax);
    const list = {
      order: JOB_ORDERS.indexOf(query.order),
      state: state === undefined ? -1 : JOB_STATES.indexOf(state),
      kind: kind ?? null,
      limit: clamp(query.limit, 0, JOB_LIMITS.pageSizeMax),
      afterId: typeof after === 'string' ? after : null,
      afterOffset: typeof after === 'number' ? after : -1,
    };
    const { jobs, value } = await this.#request({ list });
    return { jobs: jobs.map(jobOf), hasMore: value === 1 };
  }

  async stats(): Promise<JobStats & { readonly workers: number }> {
    return statsOf(await this.#request({ stats: {} }));
  }

  /** Resolves with undefined if the id is unknown. */
  async change(id: string, change: JobChange): Promise<boolean | undefined> {
    if (!fits(id, JOB_LIMITS.idBytesMax)) return undefined;
    const fields = { attemptId: this.#newId(), id, kind: JOB_CHANGES.indexOf(change) };
    const { value } = await this.#request((ms) => ({ change: { ...fields, retriedForMs: clamp(ms, 0) } }));
    return value < 0 ? undefined : value === 1;
  }

  async purge(includesDelayed: boolean): Promise<number> {
    return (await this.#request({ purge: { attemptId: this.#newId(), includesDelayed } })).value;
  }

  async disown(): Promise<boolean> {
    return (await this.#request({ disown: {} })).value === 1;
  }

  /** Waits until the queue can no longer be disowned, however long the partition is unavailable. */
  async watch(): Promise<void> {
    await this.#request({ watch: {} }, { timeoutMs: Infinity });
  }

  // The next five move a plain topic into the job store, and are for partition 0.

  async stage(): Promise<(typeof JOB_MOVE_STAGES)[number]> {
    const { value } = await this.#request({ stage: {} });
    const stage = JOB_MOVE_STAGES[value];
    if (stage === undefined)
      throw new KafkaError('PROTOCOL_VIOLATION', `unknown stage ${value} of a move`, { about: this.topic });
    return stage;
  }

  async hold(holder: string, ms: number): Promise<boolean> {
    requireHolder(holder);
    return (await this.#request({ hold: { holder, ms: clamp(ms, 1, JOB_EXCHANGE_LIMITS.holdMsMax) } })).value === 1;
  }

  async release(holder: string): Promise<void> {
    requireHolder(holder);
    await this.#request({ release: { holder } });
  }

  async take(holder: string): Promise<boolean> {
    requireHolder(holder);
    return (await this.#request({ take: { attemptId: this.#newId(), holder } })).value === 1;
  }

  async finish(): Promise<void> {
    await this.#request({ finish: {} });
  }

  async settle(settlements: readonly JobSettlement[]): Promise<void> {
    for (const { settle, sizeBytes } of settlementCalls(settlements)) await this.#request({ settle }, { sizeBytes });
  }

  /** Gives up after half a lease time, so that the caller learns of an outage before the leases end. */
  async renew(tokens: readonly number[]): Promise<JobRenewal> {
    const { batchSizeMax } = JOB_LIMITS;
    const { leaseMs, timeoutMs } = this.client.options;
    const calls: Promise<DecodedJobResult>[] = [];
    for (let at = 0; at < tokens.length; at += batchSizeMax) {
      const renew = tokens.slice(at, at + batchSizeMax);
      const options = { timeoutMs: Math.min(timeoutMs, leaseMs / 2), sizeBytes: TOKEN_BYTES * renew.length };
      calls.push(this.#request({ renew }, options));
    }
    const results = await Promise.all(calls);
    return { lost: results.flatMap(({ lost }) => lost), revoked: results.flatMap(({ revoked }) => revoked) };
  }

  async progress(token: number, json: string): Promise<void> {
    if (json.length > JOB_LIMITS.progressLengthMax) {
      throw new KafkaError('MISUSE', `progress must have at most ${JOB_LIMITS.progressLengthMax} characters`);
    }
    await this.#request({ progress: { token, json } }, { sizeBytes: json.length });
  }

  async mark(token: number, state: LeasedState): Promise<boolean> {
    return (await this.#request({ mark: { token, isRunning: state === 'running' } })).value === 1;
  }

  async adopt(token: number, id: string): Promise<boolean> {
    requireFit('a job id', id, JOB_LIMITS.idBytesMax);
    return (await this.#request({ adopt: { attemptId: this.#newId(), token, id } })).value === 1;
  }

  async #request(
    operation: Parameters<JobClient['request']>[1],
    options?: Parameters<JobClient['request']>[2],
  ): Promise<DecodedJobResult> {
    const result = await this.client.request(this, operation, options);
    this.partitionCount = result.partitionCount;
    return result;
  }

  #newId(): Uuid {
    return this.client.cluster.ports.random.uuid();
  }
}

function requireHolder(holder: string): void {
  requireFit('a holder', holder, JOB_EXCHANGE_LIMITS.holderLengthMax);
}

function fits(text: string, bytesMax: number): boolean {
  return 3 * text.length <= bytesMax || (text.length <= bytesMax && utf8(text).length <= bytesMax);
}

/** Throws KafkaError MISUSE if the text is longer than `bytesMax` in UTF-8. */
export function requireFit(name: string, text: string, bytesMax: number): void {
  if (!fits(text, bytesMax)) throw new KafkaError('MISUSE', `${name} must have at most ${bytesMax} bytes`);
}
