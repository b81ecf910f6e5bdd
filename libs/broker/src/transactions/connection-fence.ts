import type { ProducerIdentity } from '@trunkline/broker-coordinator';
import { ApiError, type Clock } from '@trunkline/kernel';

/** Longer than it takes to read the requests that an abandoned connection delivers together. */
const CONFIRMATION_MS = 250;
/** The entry that was used longest ago is dropped first. TCP gives up on a closed socket within minutes. */
const ENTRIES_MAX = 20_000;
const REJECTIONS_MAX = 16;

/** A request of transaction protocol version 1, as a coordinator on this node receives it. */
export interface FencedRequest extends ProducerIdentity {
  /** Higher for a connection that was accepted later. */
  readonly connectionId: number;
  /** Distinguishes the coordinators of one producer, which it may reach over different connections. */
  readonly scope: string;
  /** Differs once this node has lost the coordinator's role and regained it. */
  readonly coordinatorEpoch: number;
}

interface Entry {
  readonly producerEpoch: number;
  readonly coordinatorEpoch: number;
  readonly latestId: number;
  readonly highestId: number;
  /** When each doubtful connection was first rejected. */
  rejections?: Map<number, number>;
}

/**
 * Rejects requests that TCP delivers late, on a connection that their producer has abandoned (KAFKA-17754). In protocol
 * version 1 all of a producer's transactions share an epoch, so such a request would act on the next transaction.
 *
 * A producer may also return to an older connection that is still open, as one with a pool does. The rejection is
 * therefore retriable, and a later retry on that connection proves that the producer is still using it.
 */
export class ConnectionFence {
  readonly #entries = new Map<string, Entry>();

  constructor(private readonly clock: Pick<Clock, 'monotonicMs'>) {}

  /** Runs `submit` unless the request may be late, in which case it rejects with CONCURRENT_TRANSACTIONS. */
  async guard<T>(request: FencedRequest, submit: () => Promise<T>): Promise<T> {
    const key = `${request.producerId}/${request.scope}`;
    const known = this.#entries.get(key);
    if (known?.producerEpoch === request.producerEpoch && !this.#admits(known, request))
      throw new ApiError('CONCURRENT_TRANSACTIONS', 'the producer has used another connection since this one');
    const result = await submit();
    this.#record(key, request);
    return result;
  }

  #admits(entry: Entry, { connectionId, coordinatorEpoch }: FencedRequest): boolean {
    // After a failover and back, the producer has used connections to another node.
    const isCurrent = connectionId === entry.latestId || connectionId > entry.highestId;
    if (isCurrent && coordinatorEpoch === entry.coordinatorEpoch) return true;
    const nowMs = this.clock.monotonicMs();
    const rejections = (entry.rejections ??= new Map<number, number>());
    const rejectedMs = rejections.get(connectionId);
    if (rejectedMs !== undefined) return nowMs - rejectedMs >= CONFIRMATION_MS;
    if (rejections.size >= REJECTIONS_MAX) rejections.clear();
    rejections.set(connectionId, nowMs);
    return false;
  }

  #record(key: string, { producerEpoch, coordinatorEpoch, connectionId }: FencedRequest): void {
    const highestId = Math.max(connectionId, this.#entries.get(key)?.highestId ?? connectionId);
    this.#entries.delete(key);
    if (this.#entries.size >= ENTRIES_MAX) this.#entries.delete(this.#entries.keys().next().value!);
    this.#entries.set(key, { producerEpoch, coordinatorEpoch, latestId: connectionId, highestId });
  }
}
