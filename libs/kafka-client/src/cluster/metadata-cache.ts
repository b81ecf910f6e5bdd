import type { Timer } from '@trunkline/kernel';
import { Metadata, errorCode } from '@trunkline/kafka-protocol';
import type { ClientSettings } from '../config.js';
import { jitteredRetryMs } from '../backoff.js';
import { LOGIN_ADVICE } from '../connection/broker-connection.js';
import type { Nodes } from '../connection/nodes.js';
import { KafkaError } from '../error.js';
import type { BrokerNode, Cluster, ClusterImage, TopicImage } from './cluster.js';
import {
  EMPTY_IMAGE,
  type MetadataResponse,
  deposedBetween,
  imageAfter,
  imageAfterLeader,
  imageWithout,
} from './image.js';
import type { RetryTimers } from './retry-timers.js';
import { RefreshScheduler } from './refresh-scheduler.js';

const UNKNOWN_TOPIC = errorCode('UNKNOWN_TOPIC_OR_PARTITION');
const LEADER_NOT_AVAILABLE = errorCode('LEADER_NOT_AVAILABLE');
const REBOOTSTRAP_REQUIRED = errorCode('REBOOTSTRAP_REQUIRED');
/** A SASL listener disconnects a client without a login. So does any broker that is loading its ACLs, so it only warns. */
const LOGIN_DISCONNECTS_TO_WARN = 5;

interface Waiter {
  readonly round: number;
  readonly sinceMs: number;
  readonly settle: (error: KafkaError | undefined, response: MetadataResponse | undefined) => void;
}

/** Maintains the cluster image: sends the requests that {@link RefreshScheduler} schedules and notifies listeners. */
export class MetadataCache {
  image: ClusterImage = EMPTY_IMAGE;
  readonly #refresh: RefreshScheduler;
  readonly #listeners = new Set<(image: ClusterImage) => void>();
  #waiters: Waiter[] = [];
  /** When each topic last appeared in a response. */
  readonly #seenMs = new Map<string, number>();
  #timer: Timer | undefined;
  #isScheduled = false;
  #failures = 0;
  #loginDisconnects = 0;
  /** The broker that last did not know a requested topic, or that a caller suspects. It may be partitioned from the others. */
  #suspectNodeId: number | undefined;
  #responderId: number | undefined;
  #lastResponseMs: number;
  #closed: KafkaError | undefined;

  constructor(
    private readonly cluster: Cluster,
    private readonly config: ClientSettings,
    private readonly nodes: Nodes,
    private readonly timers: RetryTimers,
    private readonly onDeposed: (nodeId: number) => void,
  ) {
    this.#refresh = new RefreshScheduler(config);
    this.#lastResponseMs = cluster.ports.clock.monotonicMs();
  }

  onImage(changed: (image: ClusterImage) => void): () => void {
    this.#listeners.add(changed);
    return () => void this.#listeners.delete(changed);
  }

  async refresh(topics: readonly string[], haveChanged: boolean): Promise<void> {
    if (haveChanged) this.#refresh.resetBackoff(topics);
    await this.#fetch(topics);
  }

  async topic(name: string, allowAutoCreation: boolean): Promise<TopicImage | undefined> {
    const startedMs = this.#nowMs();
    const known = this.image.topics.get(name);
    if (known !== undefined && (this.#refresh.isWatched(name) || !this.#isOld(name, startedMs))) return known;
    for (let attempt = 1; ; attempt++) {
      const response = allowAutoCreation ? await this.#create(name) : await this.#fetch([name]);
      const found = this.image.topics.get(name);
      if (found !== undefined) return found;
      const code = response.topics.find((topic) => topic.name === name)?.errorCode ?? UNKNOWN_TOPIC;
      const isBeingCreated = code === LEADER_NOT_AVAILABLE || (allowAutoCreation && code === UNKNOWN_TOPIC);
      if (!isBeingCreated && code !== UNKNOWN_TOPIC) KafkaError.check(code, `topic ${name}`);
      const delayMs = this.#delayMs(attempt);
      if (!isBeingCreated || this.#nowMs() + delayMs - startedMs >= this.config.requestTimeoutMs) return undefined;
      await this.timers.sleep(delayMs);
    }
  }

  watch(topics: readonly string[]): { release(): void } {
    for (const topic of topics) this.#refresh.watch(topic);
    const missing = topics.filter((topic) => !this.image.topics.has(topic));
    if (missing.length > 0) this.#refresh.request(missing);
    this.#schedule();
    let isWithheld = true;
    return {
      release: () => {
        if (isWithheld) for (const topic of topics) this.#refresh.release(topic);
        isWithheld = false;
      },
    };
  }

  learnLeader(topic: string, partition: number, leader: { nodeId: number; epoch: number }, node?: BrokerNode): void {
    const next = imageAfterLeader(this.image, topic, partition, leader, node);
    if (next === this.image) return;
    if (node !== undefined) this.nodes.learn(node.nodeId, { host: node.host, port: node.port });
    this.#changed(next);
  }

  /** A broker that is cut off from the others keeps reporting itself as the leader, or no leader. */
  invalidate(topic: string, partition: number, suspectNodeId?: number): void {
    const leader = this.image.topics.get(topic)?.partitions[partition]?.leader;
    const byDefault = this.image.brokers.size < 2 ? undefined : leader === -1 ? this.#responderId : leader;
    this.#suspectNodeId = suspectNodeId ?? byDefault ?? this.#suspectNodeId;
    this.#refresh.request([topic]);
    this.#schedule();
  }

  invalidateBrokers(): void {
    this.#refresh.request([]);
    this.#schedule();
  }

  close(reason: KafkaError): void {
    this.#closed = reason;
    this.#timer?.cancel();
    this.#settle(reason, undefined, () => true);
    this.#listeners.clear();
  }

  #nowMs(): number {
    return this.cluster.ports.clock.monotonicMs();
  }

  #fetch(topics: readonly string[]): Promise<MetadataResponse> {
    return new Promise((resolve, reject) => {
      if (this.#closed !== undefined) return reject(this.#closed);
      this.#waiters.push({
        round: this.#refresh.round + 1,
        sinceMs: this.#nowMs(),
        settle: (error, response) => {
          if (response === undefined)
            reject(error ?? new KafkaError('DISCONNECTED', 'no Metadata response was received'));
          else resolve(response);
        },
      });
      this.#refresh.request(topics);
      this.#schedule();
    });
  }

  /** All refreshes requested in the same tick share a request. */
  #schedule(): void {
    if (this.#closed !== undefined || this.#isScheduled) return;
    const dueMs = this.#refresh.dueAtMs();
    this.#timer?.cancel();
    this.#timer = undefined;
    if (dueMs === Infinity) return;
    const waitMs = dueMs - this.#nowMs();
    if (waitMs > 0) {
      this.#timer = this.cluster.after(waitMs, () => this.#begin());
      return;
    }
    this.#isScheduled = true;
    (this.cluster.ports.defer ?? queueMicrotask)(() => {
      this.#isScheduled = false;
      this.#begin();
    });
  }

  #begin(): void {
    if (this.#closed !== undefined) return;
    const request = this.#refresh.next(this.#nowMs());
    if (request === undefined) return this.#schedule();
    const { round } = this.#refresh;
    this.#send(request.topics, false).then(
      (response) => this.#onResponse(round, request.topics, response),
      (reason: unknown) => this.#failed(round, request.topics, KafkaError.from(reason, 'DISCONNECTED')),
    );
  }

  async #send(topics: readonly string[], allowAutoTopicCreation: boolean): Promise<MetadataResponse> {
    const { requestTimeoutMs, connectTimeoutMs, metadataRecoveryStrategy } = this.config;
    const sinceMs = this.#waiters.reduce((earliest, waiter) => Math.min(earliest, waiter.sinceMs), Infinity);
    const leftMs = sinceMs === Infinity ? requestTimeoutMs : sinceMs + requestTimeoutMs - this.#nowMs();
    const timeoutMs = Math.max(1, Math.min(leftMs, connectTimeoutMs));
    const avoid = this.#suspectNodeId;
    this.#suspectNodeId = undefined; // A suspicion that arises meanwhile applies to the next request.
    const { body, nodeId } = await this.cluster.request(
      { kind: 'anyone' },
      Metadata,
      { topics: topics.map((name) => ({ name })), allowAutoTopicCreation },
      { timeoutMs, versionMin: 4, ...(avoid !== undefined && { avoid }) },
    );
    if (body.errorCode === REBOOTSTRAP_REQUIRED && metadataRecoveryStrategy === 'rebootstrap') {
      this.nodes.forget();
      throw new KafkaError('UNREACHABLE', 'the broker requires the client to bootstrap again');
    }
    KafkaError.check(body.errorCode, 'metadata');
    // Every broker is fenced, as when they all shut down together. Such a response says nothing about topics.
    if (body.brokers.length === 0) throw new KafkaError('UNREACHABLE', 'the Metadata response lists no live brokers');
    this.#responderId = nodeId;
    const hasAlternative = body.brokers.length > 1 || this.config.bootstrap.length > 1;
    if (hasAlternative && body.topics.some(({ errorCode: code }) => code === UNKNOWN_TOPIC))
      this.#suspectNodeId = nodeId;
    return body;
  }

  /** Auto-creation uses its own request, so that topics which are merely being looked up are not created. */
  async #create(name: string): Promise<MetadataResponse> {
    const response = await this.#send([name], true);
    this.#apply(response, [name]);
    return response;
  }

  #onResponse(round: number, topics: readonly string[], response: MetadataResponse): void {
    if (this.#closed !== undefined) return;
    this.#failures = 0;
    this.#refresh.onResponse(this.#nowMs());
    this.#apply(response, topics);
    this.#settle(undefined, response, (waiter) => waiter.round <= round);
    this.#schedule();
  }

  #failed(round: number, topics: readonly string[], error: KafkaError): void {
    if (this.#closed !== undefined) return;
    this.#failures += 1;
    const nowMs = this.#nowMs();
    const { metadataRecoveryStrategy, metadataRecoveryTriggerMs, requestTimeoutMs } = this.config;
    if (metadataRecoveryStrategy === 'rebootstrap' && nowMs - this.#lastResponseMs >= metadataRecoveryTriggerMs)
      this.nodes.forget();
    const delayMs = this.#delayMs(this.#failures);
    const mayNeedLogin = this.#responderId === undefined && error.detail.includes(LOGIN_ADVICE);
    if (mayNeedLogin && ++this.#loginDisconnects === LOGIN_DISCONNECTS_TO_WARN)
      this.cluster.ports.logger.warn(`the broker keeps disconnecting; ${LOGIN_ADVICE}`);
    const isLast = ({ sinceMs }: Waiter): boolean => !error.retriable || nowMs + delayMs - sinceMs >= requestTimeoutMs;
    this.#settle(error, undefined, (waiter) => waiter.round <= round && isLast(waiter));
    this.#refresh.failed(nowMs, topics, delayMs);
    this.#schedule();
  }

  /** Ignores unrequested topics, so that a broker cannot fill the client's memory with names. */
  #apply(response: MetadataResponse, requested: readonly string[]): void {
    this.#lastResponseMs = this.#nowMs();
    const names = new Set<string | null>(requested);
    const topics = response.topics.filter(({ name }) => names.has(name));
    for (const { name } of topics) if (name !== null) this.#seenMs.set(name, this.#lastResponseMs);
    const next = imageWithout(imageAfter(this.image, { ...response, topics }), this.#expiredTopics());
    this.nodes.update(next.brokers);
    this.#changed(next);
  }

  /** Returns the unwatched topics whose metadata has expired. */
  #expiredTopics(): readonly string[] {
    const old: string[] = [];
    for (const name of this.#seenMs.keys()) {
      if (this.#refresh.isWatched(name) || !this.#isOld(name, this.#lastResponseMs)) continue;
      old.push(name);
      this.#seenMs.delete(name);
    }
    return old;
  }

  #isOld(name: string, nowMs: number): boolean {
    return nowMs - (this.#seenMs.get(name) ?? -Infinity) >= this.config.metadataMaxAgeMs;
  }

  #changed(next: ClusterImage): void {
    for (const nodeId of deposedBetween(this.image, next)) this.onDeposed(nodeId);
    this.image = next;
    this.config.observer.metadataChanged?.(next.brokers.size, next.topics.size);
    for (const listener of this.#listeners) listener(next);
  }

  #settle(
    error: KafkaError | undefined,
    response: MetadataResponse | undefined,
    isDue: (waiter: Waiter) => boolean,
  ): void {
    const due = this.#waiters.filter(isDue);
    if (due.length === 0) return;
    this.#waiters = this.#waiters.filter((waiter) => !due.includes(waiter));
    for (const waiter of due) waiter.settle(error, response);
  }

  #delayMs(failures: number): number {
    return jitteredRetryMs(this.config, failures, this.cluster.ports.random);
  }
}
