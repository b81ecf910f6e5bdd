import type { ClosedFrame } from '@trunkline/call-router';
import { type Timer, soon } from '@trunkline/kernel';
import type { Cluster } from '../cluster/cluster.js';
import { KafkaError } from '../error.js';
import type { CallConnection } from './call-connection.js';

const RETRY_MS_MIN = 25;
const RETRY_MS_MAX = 400;
/** The interval of the checks of a call that has no router. */
const UNROUTED_RETRY_MS = 5_000;
/** A new topic may be unknown to some brokers for this long. After that, the producer handles the missing topic. */
const MISSING_TOPIC_MS = 2_000;
/** A former leader gets this long to send its notice, which follows the last requests that it has delivered. */
const NOTICE_MS = 300;

export interface CallRouteOwner {
  readonly cluster: Cluster;
  /** The connection to a broker, which may still be opening. */
  connectionTo(nodeId: number): CallConnection;
  up(call: string): void;
  down(call: string, error: KafkaError): void;
  unrouted(call: string): void;
}

/** Keeps one call open on the leader of its partition 0. */
export class CallRoute {
  state: 'waiting' | 'looking-up' | 'opening' | 'up' | 'closed' = 'waiting';
  /** Set while it is opening or up. */
  connection: CallConnection | undefined;
  readonly #watch: { release(): void };
  #timer: Timer | undefined;
  #retryMs = RETRY_MS_MIN;
  /** The leader of the last attempt. Another one is tried without waiting. */
  #triedNodeId = -1;
  #missingSinceMs: number | undefined;
  #isUnrouted = false;

  constructor(
    readonly call: string,
    private readonly owner: CallRouteOwner,
  ) {
    this.#watch = owner.cluster.watch([call]);
    soon(() => this.#attempt());
  }

  metadataChanged(): void {
    const leader = this.#leader;
    if (leader < 0 || leader === this.#triedNodeId) return;
    if (this.state === 'waiting') return this.#attempt();
    if (this.state === 'opening') return this.#leave();
    if (this.state === 'up') this.#timer ??= this.owner.cluster.after(NOTICE_MS, () => this.#leave());
  }

  connectionOpened(): void {
    this.connection?.send({ kind: 'open', call: this.call });
  }

  opened(): void {
    if (this.state !== 'opening') return;
    this.state = 'up';
    this.#retryMs = RETRY_MS_MIN;
    this.#missingSinceMs = undefined;
    this.#isUnrouted = false;
    this.owner.up(this.call);
  }

  rejected({ errorCode, leaderId, leaderEpoch }: ClosedFrame): void {
    const { call, owner } = this;
    const detail = `broker ${this.#triedNodeId} does not route the call`;
    this.failed(KafkaError.ofCode(errorCode, `topic ${call}`, detail) ?? new KafkaError('PROTOCOL_VIOLATION', detail));
    if (leaderId >= 0) owner.cluster.learnLeader(call, 0, { nodeId: leaderId, epoch: leaderEpoch });
  }

  failed(error: KafkaError): void {
    if (this.state === 'closed') return;
    const { call, owner } = this;
    const isUnsupported = error.is('UNSUPPORTED_BROKER', 'UNSUPPORTED_VERSION');
    const isMissing = error.is('UNKNOWN_TOPIC_OR_PARTITION');
    const nowMs = owner.cluster.ports.clock.monotonicMs();
    this.#missingSinceMs = isMissing ? (this.#missingSinceMs ?? nowMs) : undefined;
    const hasNoRouter = isUnsupported || nowMs - (this.#missingSinceMs ?? nowMs) >= MISSING_TOPIC_MS;
    this.#release('waiting');
    this.#timer = owner.cluster.after(hasNoRouter ? UNROUTED_RETRY_MS : this.#retryMs, () => this.#attempt());
    this.#retryMs = Math.min(RETRY_MS_MAX, 2 * this.#retryMs);
    if (!isUnsupported) owner.cluster.invalidateLeader(call, 0);
    if (this.#isUnrouted) return;
    this.#isUnrouted = hasNoRouter;
    if (hasNoRouter) owner.unrouted(call);
    else owner.down(call, isMissing ? new KafkaError('LEADER_NOT_AVAILABLE', error.detail, { about: call }) : error);
  }

  close(): void {
    this.#release('closed');
    this.#watch.release();
  }

  get #leader(): number {
    return this.owner.cluster.image.topics.get(this.call)?.partitions[0]?.leader ?? -1;
  }

  #attempt(): void {
    if (this.state !== 'waiting') return;
    const leader = this.#leader;
    if (leader < 0) return this.#lookUp();
    this.#release('opening');
    this.#triedNodeId = leader;
    this.connection = this.owner.connectionTo(leader);
    this.connection.calls.add(this.call);
    if (this.connection.isOpen) this.connectionOpened();
  }

  #lookUp(): void {
    const about = `topic ${this.call}`;
    this.#release('looking-up');
    this.#triedNodeId = -1;
    this.owner.cluster.topic(this.call).then(
      (topic) => {
        if (this.state === 'closed') return;
        this.state = 'waiting';
        if (this.#leader >= 0) this.#attempt();
        else if (topic === undefined) this.failed(new KafkaError('UNKNOWN_TOPIC_OR_PARTITION', 'not found', { about }));
        else this.failed(new KafkaError('LEADER_NOT_AVAILABLE', 'partition 0 has no leader', { about }));
      },
      (reason: unknown) => this.failed(KafkaError.from(reason, 'UNREACHABLE', about)),
    );
  }

  /** Leaves a broker that the metadata no longer lists as the leader, although the broker has not said so. */
  #leave(): void {
    this.#timer = undefined;
    if (this.#leader === this.#triedNodeId) return;
    const { call, connection } = this;
    if (connection?.isOpen === true) connection.send({ kind: 'close', call });
    this.failed(new KafkaError('NOT_LEADER_OR_FOLLOWER', 'partition 0 has another leader', { about: `topic ${call}` }));
    this.#attempt();
  }

  #release(state: CallRoute['state']): void {
    this.state = state;
    this.#timer?.cancel();
    this.#timer = undefined;
    this.connection?.calls.delete(this.call);
    this.connection = undefined;
  }
}
