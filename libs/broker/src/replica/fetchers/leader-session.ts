import type { Offset, Uuid } from '@trunkline/kernel';

/** A follower's fetch parameters for one partition. */
export interface FollowerFetchRequest {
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

interface TopicRequests {
  readonly topicId: Uuid;
  readonly partitions: FollowerFetchRequest[];
}

/** The session part of a fetch request. */
export interface SessionPart {
  readonly sessionId: number;
  readonly sessionEpoch: number;
  readonly topics: readonly TopicRequests[];
  readonly forgottenTopicsData: readonly { readonly topicId: Uuid; readonly partitions: readonly number[] }[];
}

const LAST_EPOCH = 0x7fff_ffff;

/** The follower's side of a fetch session (KIP-227). It sends only what differs from the leader's state. */
export class LeaderSession {
  #id = 0;
  #epoch = 0;
  #sent = new Map<string, FollowerFetchRequest>();

  /** Builds the next request from the parameters of all partitions. */
  next(requests: ReadonlyMap<string, FollowerFetchRequest>): SessionPart {
    const isNew = this.#epoch === 0;
    const request = isNew
      ? [...requests]
      : [...requests].filter(([key, params]) => !isSame(params, this.#sent.get(key)));
    const forgotten = isNew ? [] : [...this.#sent].filter(([key]) => !requests.has(key));
    this.#sent = new Map(requests);
    const [sessionId, sessionEpoch] = [this.#id, this.#epoch];
    this.#epoch = this.#epoch === LAST_EPOCH ? 1 : this.#epoch + 1;
    return {
      sessionId,
      sessionEpoch,
      topics: topicsOf(request.map(([, params]) => params)),
      forgottenTopicsData: topicsOf(forgotten.map(([, params]) => params)).map(({ topicId, partitions }) => ({
        topicId,
        partitions: partitions.map(({ partition }) => partition),
      })),
    };
  }

  /** Records the session id of a response; 0 means that the leader keeps no session. */
  onResponse(sessionId: number): void {
    if (sessionId === 0) this.reset();
    this.#id = sessionId;
  }

  /** Starts over. The next request closes any session that the leader still has. */
  reset(): void {
    this.#epoch = 0;
    this.#sent.clear();
  }
}

function isSame(params: FollowerFetchRequest, request: FollowerFetchRequest | undefined): boolean {
  return (
    request !== undefined &&
    request.fetchOffset === params.fetchOffset &&
    request.currentLeaderEpoch === params.currentLeaderEpoch &&
    request.lastFetchedEpoch === params.lastFetchedEpoch &&
    request.logStartOffset === params.logStartOffset &&
    request.highWatermark === params.highWatermark &&
    request.partitionMaxBytes === params.partitionMaxBytes
  );
}

function topicsOf(requests: readonly FollowerFetchRequest[]): TopicRequests[] {
  const topics = new Map<Uuid, TopicRequests>();
  for (const params of requests) {
    const { topicId } = params;
    topics.getOrInsert(topicId, { topicId, partitions: [] }).partitions.push(params);
  }
  return [...topics.values()];
}
