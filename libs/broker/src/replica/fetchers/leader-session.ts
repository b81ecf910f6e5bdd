import type { Offset, Uuid } from '@trunkline/kernel';

/** A follower's fetch parameters for one partition. */
export interface FollowerWish {
  readonly topicId: Uuid;
  readonly partition: number;
  readonly currentLeaderEpoch: number;
  readonly fetchOffset: Offset;
  readonly lastFetchedEpoch: number;
  readonly logStartOffset: Offset;
  readonly partitionMaxBytes: number;
  /** Omitted if the follower does not need prompt watermark updates. */
  readonly highWatermark?: Offset;
}

interface TopicWishes {
  readonly topicId: Uuid;
  readonly partitions: FollowerWish[];
}

/** The session part of a fetch request. */
export interface SessionPart {
  readonly sessionId: number;
  readonly sessionEpoch: number;
  readonly topics: readonly TopicWishes[];
  readonly forgottenTopicsData: readonly { readonly topicId: Uuid; readonly partitions: readonly number[] }[];
}

const LAST_EPOCH = 0x7fff_ffff;

/** The follower's side of a fetch session (KIP-227). It sends only what differs from the leader's state. */
export class LeaderSession {
  #id = 0;
  #epoch = 0;
  #asked = new Map<string, FollowerWish>();

  /** Builds the next request from the parameters of all partitions. */
  next(wishes: ReadonlyMap<string, FollowerWish>): SessionPart {
    const isNew = this.#epoch === 0;
    const asked = isNew ? [...wishes] : [...wishes].filter(([key, wish]) => !isSame(wish, this.#asked.get(key)));
    const forgotten = isNew ? [] : [...this.#asked].filter(([key]) => !wishes.has(key));
    this.#asked = new Map(wishes);
    const [sessionId, sessionEpoch] = [this.#id, this.#epoch];
    this.#epoch = this.#epoch === LAST_EPOCH ? 1 : this.#epoch + 1;
    return {
      sessionId,
      sessionEpoch,
      topics: topicsOf(asked.map(([, wish]) => wish)),
      forgottenTopicsData: topicsOf(forgotten.map(([, wish]) => wish)).map(({ topicId, partitions }) => ({
        topicId,
        partitions: partitions.map(({ partition }) => partition),
      })),
    };
  }

  /** Records the session id of a response; 0 means that the leader keeps no session. */
  answered(sessionId: number): void {
    if (sessionId === 0) this.reset();
    this.#id = sessionId;
  }

  /** Starts over. The next request closes any session that the leader still has. */
  reset(): void {
    this.#epoch = 0;
    this.#asked.clear();
  }
}

function isSame(wish: FollowerWish, asked: FollowerWish | undefined): boolean {
  return (
    asked !== undefined &&
    asked.fetchOffset === wish.fetchOffset &&
    asked.currentLeaderEpoch === wish.currentLeaderEpoch &&
    asked.lastFetchedEpoch === wish.lastFetchedEpoch &&
    asked.logStartOffset === wish.logStartOffset &&
    asked.highWatermark === wish.highWatermark &&
    asked.partitionMaxBytes === wish.partitionMaxBytes
  );
}

function topicsOf(wishes: readonly FollowerWish[]): TopicWishes[] {
  const topics = new Map<Uuid, TopicWishes>();
  for (const wish of wishes) {
    const { topicId } = wish;
    const topic = topics.get(topicId) ?? { topicId, partitions: [] };
    topic.partitions.push(wish);
    topics.set(topicId, topic);
  }
  return [...topics.values()];
}
