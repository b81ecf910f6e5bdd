import type { Uuid } from '@trunkline/kernel';
import type { PartitionState } from './partition-state.js';

/** A partition as it appears in a fetch request. */
export interface PartitionFetchRequest {
  readonly topic: string;
  readonly topicId: Uuid;
  readonly partition: number;
  readonly offset: number;
  readonly leaderEpoch: number;
  readonly bytesMax: number;
}

/** The session fields of one fetch request. */
export interface SessionStep {
  readonly sessionId: number;
  readonly sessionEpoch: number;
  /** Partitions that are new to the session or have changed. */
  readonly changed: readonly PartitionFetchRequest[];
  /** Partitions to remove from the session. */
  readonly forgotten: readonly PartitionFetchRequest[];
}

const EPOCH_MAX = 2 ** 31 - 1;
/** The epoch that requests a new session. */
const NEW = 0;
/** The epoch of a sessionless fetch. Together with a session ID, it closes that session. */
export const SESSIONLESS_EPOCH = -1;

/**
 * The client side of an incremental fetch session with one broker (KIP-227). The broker remembers the partitions, so
 * each request carries only changes. A session has one request in flight at a time.
 */
export class FetchSession {
  #id = 0;
  #epoch = NEW;
  #registered = new Map<PartitionState, PartitionFetchRequest>();

  /** 0 while there is no session. */
  get id(): number {
    return this.#id;
  }

  /** Builds the next request, after which the session contains exactly these partitions. */
  step(wanted: ReadonlyMap<PartitionState, PartitionFetchRequest>): SessionStep {
    const sessionId = this.#id;
    const sessionEpoch = this.#epoch;
    if (sessionEpoch === NEW) {
      this.#registered = new Map(wanted);
      return { sessionId, sessionEpoch, changed: [...wanted.values()], forgotten: [] };
    }
    const changed: PartitionFetchRequest[] = [];
    const forgotten: PartitionFetchRequest[] = [];
    for (const [state, before] of this.#registered) {
      const now = wanted.get(state);
      if (now !== undefined && now.topicId === before.topicId) continue;
      forgotten.push(before);
      this.#registered.delete(state);
    }
    for (const [state, now] of wanted) {
      if (isSame(this.#registered.get(state), now)) continue;
      this.#registered.set(state, now);
      changed.push(now);
    }
    return { sessionId, sessionEpoch, changed, forgotten: withoutRequested(forgotten, changed) };
  }

  /** Handles a successful response. Session ID 0 means that the broker created no session. */
  onResponse(sessionId: number): void {
    if (sessionId === 0) this.#begin(0);
    else if (this.#epoch === NEW) {
      this.#id = sessionId;
      this.#epoch = 1;
    } else if (sessionId !== this.#id) this.#begin(this.#id);
    else this.#epoch = this.#epoch === EPOCH_MAX ? 1 : this.#epoch + 1;
  }

  /** The broker does not know the session, so the next request opens a new one. */
  lost(): void {
    this.#begin(0);
  }

  /** The outcome of the last request is unknown, so the next one closes the session and opens a new one. */
  interrupted(): void {
    this.#begin(this.#id);
  }

  #begin(replacedId: number): void {
    this.#id = replacedId;
    this.#epoch = NEW;
    this.#registered = new Map();
  }
}

/**
 * A partition that was removed and added again must not be listed as forgotten. Brokers apply removals after additions,
 * so it would never be fetched.
 */
function withoutRequested(
  forgotten: readonly PartitionFetchRequest[],
  changed: readonly PartitionFetchRequest[],
): readonly PartitionFetchRequest[] {
  if (forgotten.length === 0 || changed.length === 0) return forgotten;
  const names = new Set(changed.map(nameOf));
  return forgotten.filter((one) => !names.has(nameOf(one)));
}

function nameOf({ topic, topicId, partition }: PartitionFetchRequest): string {
  return `${topicId}/${topic}/${partition}`;
}

function isSame(before: PartitionFetchRequest | undefined, now: PartitionFetchRequest): boolean {
  return (
    before !== undefined &&
    before.offset === now.offset &&
    before.leaderEpoch === now.leaderEpoch &&
    before.bytesMax === now.bytesMax
  );
}
