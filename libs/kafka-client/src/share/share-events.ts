import type { KafkaError } from '../error.js';
import { type AcknowledgementBatch, rangesOf } from './acknowledgements.js';
import type { AcknowledgeResult, SharePartition } from './share-record.js';

/** A broker endpoint in a response. */
export interface NodeEndpoint {
  readonly nodeId: number;
  readonly host: string;
  readonly port: number;
  readonly rack: string | null;
}

/** An event for the share consumer to dispatch. */
export type ShareEffect =
  | { readonly kind: 'result'; readonly result: AcknowledgeResult }
  | {
      readonly kind: 'leader';
      readonly topic: string;
      readonly partition: number;
      readonly leader: { readonly nodeId: number; readonly epoch: number };
      readonly node: NodeEndpoint | undefined;
    }
  | { readonly kind: 'invalidateLeader'; readonly topic: string; readonly partition: number };

/** The most errors queued for later polls. Further errors are dropped. */
const ERRORS_MAX = 16;

/** Queues the share sessions' events and errors until the consumer takes them. */
export class ShareEvents {
  #effects: ShareEffect[] = [];
  readonly #errors: KafkaError[] = [];

  /** Removes and returns the queued events. */
  effects(): readonly ShareEffect[] {
    const effects = this.#effects;
    if (effects.length > 0) this.#effects = [];
    return effects;
  }

  /** Removes and returns the next error for a poll. */
  takeError(): KafkaError | undefined {
    return this.#errors.shift();
  }

  get hasError(): boolean {
    return this.#errors.length > 0;
  }

  addError(error: KafkaError): void {
    if (this.#errors.length < ERRORS_MAX) this.#errors.push(error);
  }

  /** Queues an acknowledgement result. Gaps are omitted, because the caller never saw them. */
  result(
    { topic, partition }: SharePartition,
    batches: readonly AcknowledgementBatch[],
    error: KafkaError | undefined,
  ): void {
    const ranges = rangesOf(batches).filter(({ type }) => type !== 'gap');
    if (ranges.length > 0) this.#effects.push({ kind: 'result', result: { topic, partition, ranges, error } });
  }

  invalidateLeader({ topic, partition }: { readonly topic: string; readonly partition: number }): void {
    this.#effects.push({ kind: 'invalidateLeader', topic, partition });
  }

  /** Queues a response's leader hint, or invalidates the leader if there is no hint. */
  leader(
    partition: SharePartition,
    hint: { readonly leaderId: number; readonly leaderEpoch: number },
    nodes: readonly NodeEndpoint[],
  ): void {
    if (hint.leaderId < 0) return this.invalidateLeader(partition);
    this.#effects.push({
      kind: 'leader',
      topic: partition.topic,
      partition: partition.partition,
      leader: { nodeId: hint.leaderId, epoch: hint.leaderEpoch },
      node: nodes.find(({ nodeId }) => nodeId === hint.leaderId),
    });
  }
}
