import { asError, backoffDelayMs, sleep } from '@trunkline/kernel';
import { DedupeProduce, type DedupeProduceRequest } from '@trunkline/kafka-protocol';
import type { Cluster } from '../cluster/cluster.js';
import { KafkaError } from '../error.js';

/**
 * Where a queue of the job store has a deduplicated record. Undefined if that is not known, as for a duplicate that an
 * earlier attempt may have stored.
 */
export type DedupeOutcome = { readonly partition: number; readonly offset: number } | 'duplicate' | undefined;

/** A record that is stored unless it is a duplicate. */
export interface DedupeSend {
  readonly record: DedupeProduceRequest['records'][number];
  readonly windowMs: number;
  readonly sizeBytes: number;
  /** The monotonic time at which it fails. */
  readonly deadlineMs: number;
  readonly done: (error?: Error, outcome?: DedupeOutcome) => void;
}

export interface DedupeWriterDependencies {
  readonly cluster: Cluster;
  readonly requestTimeoutMs: number;
  /** Resolves when the plain messages that were handed to the producer for a partition have settled. */
  readonly flush: (topic: string, partition: number) => Promise<void> | undefined;
}

/** A request is closed before it grows beyond these limits. */
const REQUEST_BYTES_MAX = 262_144;
const REQUEST_RECORDS_MAX = 500;
const BACKOFF = { initialMs: 20, maxMs: 1_000 };
/** A rejection whose cause persists is repeated after each backoff, so an older one does not explain a timeout. */
const REJECTION_AGE_MS_MAX = 5 * BACKOFF.maxMs;

/**
 * Sends the deduplicated records of one partition, one request at a time. Plain messages that arrive meanwhile wait in
 * the same queue, so that messages with one key are stored in the order in which they were sent.
 */
export class DedupePartitionWriter {
  /** A function hands a plain message to the producer. */
  readonly queue: (DedupeSend | (() => void))[] = [];
  /** The latest error other than a timeout since a request succeeded. It explains why later sends ran out of time. */
  #lastRejection: { readonly error: KafkaError; readonly atMs: number } | undefined;

  constructor(
    private readonly deps: DedupeWriterDependencies,
    private readonly topic: string,
    private readonly partition: number,
  ) {}

  /** Empties the queue, and calls `onEmpty` in the tick in which it is empty. Never rejects. */
  async drain(onEmpty: () => void): Promise<void> {
    await Promise.resolve(); // The other messages of this publish join the first request.
    while (this.queue.length > 0) {
      const plainCount = this.queue.findIndex((entry) => typeof entry !== 'function');
      for (const produce of this.queue.splice(0, plainCount < 0 ? Infinity : plainCount)) (produce as () => void)();
      if (plainCount < 0) continue;
      if (this.queue.some((entry) => typeof entry !== 'function' && entry.record.key !== null))
        await this.deps.flush(this.topic, this.partition);
      const sends = this.#nextSends();
      const outcomes = await this.#deliver(sends).catch(asError);
      sends.forEach(({ done }, at) => (outcomes instanceof Error ? done(outcomes) : done(undefined, outcomes[at])));
    }
    onEmpty();
  }

  #nextSends(): readonly DedupeSend[] {
    const { windowMs } = this.queue[0] as DedupeSend;
    let bytes = 0;
    const count = this.queue.findIndex((entry, at) => {
      if (typeof entry === 'function' || entry.windowMs !== windowMs || at === REQUEST_RECORDS_MAX) return true;
      bytes += entry.sizeBytes;
      return at > 0 && bytes > REQUEST_BYTES_MAX;
    });
    return this.queue.splice(0, count < 0 ? Infinity : count) as DedupeSend[];
  }

  /** A retry is safe within the window, because the broker drops the records that it already has. */
  async #deliver(sends: readonly DedupeSend[]): Promise<readonly DedupeOutcome[]> {
    const { topic, partition } = this;
    const { cluster, requestTimeoutMs } = this.deps;
    const { clock } = cluster.ports;
    const { windowMs, deadlineMs } = sends[0]!;
    const about = `topic ${topic}/${partition}`;
    const request = { topic, partition, windowMs, records: sends.map(({ record }) => record) };
    let error = new KafkaError('TIMED_OUT', 'earlier messages used up deliveryTimeoutMs', { about });
    let mayBeStored = false;
    for (let attempt = 1; clock.monotonicMs() < deadlineMs; attempt++) {
      try {
        const nodeId = (await cluster.topic(topic))?.partitions[partition]?.leader ?? -1;
        if (nodeId < 0) throw new KafkaError('LEADER_NOT_AVAILABLE', 'the partition has no leader', { about });
        const timeoutMs = Math.ceil(Math.max(1, Math.min(requestTimeoutMs, deadlineMs - clock.monotonicMs())));
        const body = { ...request, timeoutMs: Math.ceil(timeoutMs * 0.9) };
        const response = await cluster.request({ kind: 'node', nodeId }, DedupeProduce, body, {
          connectionName: 'dedupe',
          timeoutMs,
        });
        KafkaError.check(response.body.errorCode, about, response.body.errorMessage);
        this.#lastRejection = undefined;
        const duplicate = mayBeStored ? undefined : 'duplicate';
        return response.body.offsets.map((offset) => (offset < 0 ? duplicate : { partition, offset }));
      } catch (reason) {
        if (!(reason instanceof KafkaError && reason.retriable)) throw reason;
        error = reason;
        if (!reason.is('TIMED_OUT')) this.#lastRejection = { error: reason, atMs: clock.monotonicMs() };
        mayBeStored ||= !reason.is('LEADER_NOT_AVAILABLE');
      }
      cluster.invalidateLeader(topic, partition);
      await sleep(clock, backoffDelayMs(BACKOFF, attempt));
    }
    const last = this.#lastRejection;
    if (last === undefined || last.error === error || clock.monotonicMs() - last.atMs > REJECTION_AGE_MS_MAX)
      throw error;
    throw new KafkaError('TIMED_OUT', error.detail, { about: error.about ?? about, cause: last.error });
  }
}
