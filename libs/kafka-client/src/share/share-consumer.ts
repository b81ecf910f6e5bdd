import { asError, type Timer } from '@trunkline/kernel';
import { ShareAcknowledge, ShareFetch, ShareGroupHeartbeat } from '@trunkline/kafka-protocol';
import type { BrokerResponse, Cluster } from '../cluster/cluster.js';
import { KafkaError } from '../error.js';
import { ResultListeners } from './result-listeners.js';
import { type HeartbeatRequest, type MembershipChange, ShareMembership } from './share-membership.js';
import { notifyAcknowledged, notifyAcquired } from './share-observer.js';
import { type ShareConsumerOptions, type ShareConsumerSettings, shareConsumerSettings } from './share-options.js';
import type { AcknowledgeResult, AcknowledgeType, ShareRecord } from './share-record.js';
import { type LedPartition, type ShareRequest, ShareSessions } from './share-sessions.js';
import { ShareWaits } from './share-waits.js';

/** The wait of each poll during iteration, which continues until the loop or the consumer ends. */
const ITERATION_WAIT_MS = 5_000;
/** The retry interval for an assigned topic that is not in the metadata yet. */
const LOOKUP_RETRY_MS = 500;
const COORDINATOR_LOST = ['NOT_COORDINATOR', 'COORDINATOR_NOT_AVAILABLE', 'DISCONNECTED', 'TIMED_OUT'] as const;

/**
 * A member of a share group (KIP-932). It acquires records that no other member holds and acknowledges each one.
 * Members share partitions, so there is no ordering guarantee. Delivery is at least once: a record whose lock expires
 * before it is acknowledged is redelivered, to any member, with a higher `deliveryCount`.
 *
 * The start offset (`share.auto.offset.reset`, latest by default), isolation level, lock duration and delivery limit
 * are group configs. Requires a broker with share groups (Trunkline's, or Apache Kafka 4.1). Errors are
 * {@link KafkaError}.
 *
 * @example
 * const consumer = client.shareConsumer({ groupId: 'mail' });
 * consumer.subscribe(['mail.send']);
 * for await (const record of consumer) await send(record.value);
 */
export class ShareConsumer implements AsyncIterable<ShareRecord> {
  readonly settings: ShareConsumerSettings;
  readonly memberId: string;
  readonly #connectionName: string;
  readonly #membership: ShareMembership;
  readonly #sessions: ShareSessions;
  readonly #waits: ShareWaits;
  readonly #results: ResultListeners;
  #topics: readonly string[] | undefined;
  #led: readonly LedPartition[] = [];
  #watch: { release(): void } | undefined;
  #stopImages: (() => void) | undefined;
  #timer: Timer | undefined;
  #lookupRetryAtMs = Infinity;
  #isPolling = false;
  #isPumpDue = false;
  #closing: Promise<void> | undefined;

  constructor(
    readonly cluster: Cluster,
    options: ShareConsumerOptions,
  ) {
    const { ports } = cluster;
    this.settings = shareConsumerSettings(options);
    this.memberId = this.settings.memberId ?? ports.random.uuid();
    this.#connectionName = `share-${this.memberId}`;
    this.#membership = new ShareMembership({ ...this.settings, memberId: this.memberId });
    const { crc32c, compression } = ports;
    this.#sessions = new ShareSessions({ ...this.settings, memberId: this.memberId, crc32c, compression });
    this.#waits = new ShareWaits(cluster);
    this.#results = new ResultListeners(this.settings.onAcknowledged, ports.logger);
  }

  /** The acquisition lock duration that a broker last reported; undefined before the first response. */
  get acquisitionLockTimeoutMs(): number | undefined {
    return this.#sessions.lockTimeoutMs;
  }

  /** Whether the coordinator has admitted this member. */
  get hasJoined(): boolean {
    return this.#membership.memberEpoch > 0;
  }

  /** The error of the latest heartbeat or request to a leader, also if it is being retried; undefined while healthy. */
  get lastError(): KafkaError | undefined {
    return this.#membership.lastError ?? this.#sessions.lastError;
  }

  /** @internal Like {@link lastError}, but without a brief change of leader or coordinator. */
  get failure(): KafkaError | undefined {
    const [{ lastError, failingSinceMs }, nowMs] = [this.#membership, this.#nowMs()];
    return lastError?.isFailureAfter(nowMs - failingSinceMs) === true ? lastError : this.#sessions.failure(nowMs);
  }

  /** The subscribed topics. */
  get subscription(): readonly string[] {
    return this.#topics ?? [];
  }

  /** The partitions assigned to this member; empty until it has joined. */
  get assignment(): readonly { readonly topic: string; readonly partition: number }[] {
    return this.#led.map(({ topic, partition }) => ({ topic, partition }));
  }

  /** Replaces the subscription, joining the group if needed. The topics need not exist yet. */
  subscribe(topics: readonly string[]): void {
    this.#throwIfClosed();
    if (topics.length === 0 || topics.some((topic) => typeof topic !== 'string' || topic === '')) {
      throw new KafkaError('MISUSE', `invalid subscription: ${JSON.stringify(topics)}`, {
        advice: 'pass at least one topic, and no empty names',
      });
    }
    this.#topics = [...new Set(topics)];
    this.#watch?.release();
    this.#watch = this.cluster.watch(this.#topics);
    this.#stopImages ??= this.cluster.onImage(() => this.#assign());
    this.#membership.subscribe(this.#topics, this.#nowMs());
    this.#pump();
  }

  /** Leaves the group without waiting for the response. Held records can still be acknowledged. */
  unsubscribe(): void {
    this.#throwIfClosed();
    this.#topics = undefined;
    this.#watch?.release();
    this.#watch = undefined;
    this.#membership.leave(this.#nowMs());
    this.#assign();
  }

  /**
   * Returns up to `maxPollRecords` records as soon as any are available, or none after `maxWaitMs`. Calls must not
   * overlap. `maxRecords` lowers the limit for this call, and for what it fetches.
   *
   * In implicit mode, this accepts the records of the previous call. In explicit mode, nothing is fetched while
   * `maxInFlightRecords` are unacknowledged. Rejects with a group or partition error, CLOSED, ABORTED or MISUSE.
   */
  async poll(
    maxWaitMs: number,
    options: { readonly signal?: AbortSignal; readonly maxRecords?: number } = {},
  ): Promise<readonly ShareRecord[]> {
    this.#throwIfClosed();
    if (this.#isPolling) throw new KafkaError('MISUSE', 'another poll is in progress', { advice: 'await it first' });
    if (this.#topics === undefined)
      throw new KafkaError('MISUSE', 'cannot poll without a subscription', { advice: 'call subscribe() first' });
    const { maxRecords = this.settings.maxPollRecords } = options;
    if (!Number.isInteger(maxRecords) || maxRecords < 1) {
      throw new KafkaError('MISUSE', `invalid maxRecords: ${maxRecords}`, { advice: 'use a positive integer' });
    }
    this.#sessions.pollRecords = Math.min(maxRecords, this.settings.maxPollRecords);
    this.#isPolling = true;
    try {
      return await this.#poll(this.#nowMs() + Math.max(maxWaitMs, 1), options.signal);
    } finally {
      this.#isPolling = false;
      this.#sessions.endPoll();
    }
  }

  /**
   * Acknowledges a record in explicit mode. It is sent with the next poll or `commit`; a renewal is sent immediately.
   *
   * Throws INVALID_RECORD_STATE if the record is no longer held, UNSUPPORTED_VERSION if the broker does not support
   * renewals, or MISUSE. The broker's result is reported by `commit` and `onAcknowledged`.
   */
  acknowledge(record: ShareRecord, type: AcknowledgeType = 'accept'): void {
    this.#throwIfClosed();
    if (this.settings.acknowledgementMode === 'implicit') {
      throw new KafkaError('MISUSE', 'acknowledge() cannot be used in implicit mode', {
        advice: "set acknowledgementMode to 'explicit'",
      });
    }
    this.#sessions.acknowledge(record, type);
    if (type === 'renew') this.#pumpSoon();
  }

  /**
   * Sends pending acknowledgements and returns their results. In implicit mode, it first accepts the last poll's
   * records. A partition's error is part of its result. Rejects with TIMED_OUT if results are missing at the deadline,
   * or with CLOSED.
   */
  async commit(options: { readonly timeoutMs?: number } = {}): Promise<readonly AcknowledgeResult[]> {
    this.#throwIfClosed();
    const results: AcknowledgeResult[] = [];
    const untilMs = this.#nowMs() + (options.timeoutMs ?? this.settings.commitTimeoutMs);
    if (this.settings.acknowledgementMode === 'implicit') this.#sessions.acceptHeld();
    const flushed = this.#sessions.flush();
    const stop = this.#results.listen(results);
    try {
      this.#pump();
      const isKnown = (): boolean => this.#sessions.isSettled(flushed);
      const isOver = (): boolean => this.#closing !== undefined || isKnown();
      await this.#waits.until(isOver, untilMs);
      if (isKnown()) return results;
      this.#throwIfClosed();
      const detail = 'the acknowledgement results did not arrive in time';
      throw new KafkaError('TIMED_OUT', detail, { about: `share group ${this.settings.groupId}` });
    } finally {
      stop();
    }
  }

  /**
   * Yields records until the loop is left or the consumer is closed. In implicit mode, a record is accepted once the
   * loop has requested the next one. Leaving the loop releases the current record and the remaining ones.
   */
  async *[Symbol.asyncIterator](): AsyncGenerator<ShareRecord, void, void> {
    while (this.#closing === undefined) {
      const records = await this.poll(ITERATION_WAIT_MS).catch((reason: unknown) => {
        if (this.#closing === undefined) throw reason;
        return [];
      });
      let at = 0;
      try {
        for (; at < records.length; at++) yield records[at]!;
      } finally {
        if (at < records.length) this.#leaveLoop(records, at);
      }
    }
  }

  /** Sends acknowledgements, releases other records and leaves the group, within `closeTimeoutMs`. Never rejects. */
  close(): Promise<void> {
    this.#closing ??= Promise.resolve().then(() => this.#close());
    return this.#closing;
  }

  async #close(): Promise<void> {
    const nowMs = this.#nowMs();
    this.#sessions.close();
    this.#membership.leave(nowMs);
    this.#pump();
    const isOver = (): boolean => this.#sessions.isClosed && !this.#membership.isMember;
    await this.#waits.until(isOver, nowMs + this.settings.closeTimeoutMs);
    this.#stopImages?.();
    this.#watch?.release();
    this.#timer?.cancel();
    this.#waits.end();
    this.cluster.closeConnections(this.#connectionName);
  }

  async #poll(untilMs: number, signal: AbortSignal | undefined): Promise<readonly ShareRecord[]> {
    if (this.settings.acknowledgementMode === 'implicit') this.#sessions.acceptHeld();
    let records: readonly ShareRecord[] = [];
    const isOver = (): boolean => {
      if (this.#closing !== undefined || signal?.aborted === true) return true;
      if (records.length === 0) records = this.#sessions.buffer.take(this.#sessions.pollRecords, this.#nowMs());
      const isDone = records.length > 0 || this.#sessions.events.hasError || this.#membership.error !== undefined;
      // The poll is finished, so the rest of this tick must not fetch records that no caller would take.
      if (isDone) this.#sessions.endPoll();
      return isDone;
    };
    this.#sessions.startPoll(untilMs, this.#nowMs());
    if (isOver()) this.#sessions.flush();
    this.#pump();
    await this.#waits.until(isOver, untilMs, signal);
    if (records.length > 0) return records;
    this.#throwIfClosed();
    if (signal?.aborted === true) throw new KafkaError('ABORTED', 'the poll was aborted', { cause: signal.reason });
    const error = this.#sessions.events.takeError() ?? this.#membership.error;
    if (error !== undefined) throw error;
    return records;
  }

  /** Settles the polled records after the loop was left at index `at`. */
  #leaveLoop(records: readonly ShareRecord[], at: number): void {
    if (this.#closing !== undefined) return;
    const isImplicit = this.settings.acknowledgementMode === 'implicit';
    for (const [index, record] of records.entries()) {
      const isDone = index < at || (index === at && !isImplicit);
      if (isDone && !isImplicit) continue;
      if (this.#sessions.buffer.holds(record)) this.#sessions.acknowledge(record, isDone ? 'accept' : 'release');
    }
    this.#sessions.flush();
    this.#pump();
  }

  /** Performs all work that is due and schedules the next call. */
  #pump(): void {
    this.#waits.check();
    const nowMs = this.#nowMs();
    const heartbeat = this.#membership.next(nowMs);
    if (heartbeat !== undefined) void this.#heartbeat(heartbeat);
    if (nowMs >= this.#lookupRetryAtMs) this.#lookUp();
    for (const request of this.#sessions.next(nowMs)) this.#send(request);
    this.#dispatchEvents();
    this.#waits.check();
    const wakeAtMs = Math.min(this.#membership.wakeAtMs, this.#sessions.wakeAtMs(nowMs), this.#lookupRetryAtMs);
    this.#timer?.cancel();
    if (wakeAtMs < Infinity && !this.#waits.hasEnded) {
      this.#timer = this.cluster.after(Math.max(0, wakeAtMs - nowMs), () => this.#pump());
    }
  }

  #pumpSoon(): void {
    if (this.#isPumpDue) return;
    this.#isPumpDue = true;
    queueMicrotask(() => {
      this.#isPumpDue = false;
      if (!this.#waits.hasEnded) this.#pump();
    });
  }

  async #heartbeat(request: HeartbeatRequest): Promise<void> {
    const { groupId, requestTimeoutMs: timeoutMs } = this.settings;
    const target = { kind: 'coordinator', type: 'group', key: groupId } as const;
    let change: MembershipChange;
    try {
      const { body } = await this.cluster.request(target, ShareGroupHeartbeat, request, { timeoutMs });
      const error = KafkaError.ofCode(body.errorCode, '');
      if (error?.is(...COORDINATOR_LOST)) this.cluster.forgetCoordinator('group', groupId);
      change = this.#membership.onResponse(body, this.#nowMs());
    } catch (reason) {
      const error = KafkaError.from(reason, 'DISCONNECTED', `share group ${groupId}`);
      if (error.is(...COORDINATOR_LOST)) this.cluster.forgetCoordinator('group', groupId);
      change = this.#membership.failed(error, this.#nowMs());
    }
    if (change === 'none' || this.#closing !== undefined) this.#pump();
    else this.#assign();
  }

  #send(request: ShareRequest): void {
    const { nodeId } = request;
    const connectionName = this.#connectionName;
    if (request.kind === 'acknowledge') {
      const options = { connectionName, timeoutMs: this.settings.requestTimeoutMs };
      this.cluster.send(nodeId, ShareAcknowledge, request.body, options, (error, response) => {
        this.#onResponse(nodeId, error, response, (version, body, nowMs) => {
          this.#sessions.acknowledged(nodeId, version, body, nowMs);
        });
      });
      return;
    }
    const timeoutMs = this.settings.requestTimeoutMs + request.body.maxWaitMs;
    const versionMin = this.settings.acquireMode === 'record_limit' ? 2 : 1;
    this.cluster.send(
      nodeId,
      ShareFetch,
      request.body,
      { connectionName, timeoutMs, versionMin },
      (error, response) => {
        this.#onResponse(nodeId, error, response, (version, body, nowMs) => {
          this.#sessions.fetched(nodeId, version, body, nowMs);
          notifyAcquired(this.cluster.observer, this.settings.groupId, body, this.#sessions.buffer);
        });
      },
    );
  }

  #onResponse<A extends typeof ShareFetch | typeof ShareAcknowledge>(
    nodeId: number,
    error: Error | undefined,
    response: BrokerResponse<A> | undefined,
    take: (version: number, body: BrokerResponse<A>['body'], nowMs: number) => void,
  ): void {
    if (this.#waits.hasEnded) return;
    if (response !== undefined) take(response.version, response.body, this.#nowMs());
    else this.#sessions.failed(nodeId, KafkaError.from(error, 'DISCONNECTED', `node ${nodeId}`), this.#nowMs());
    this.#pump();
  }

  /** Dispatches the sessions' events. */
  #dispatchEvents(): void {
    const results: AcknowledgeResult[] = [];
    for (const effect of this.#sessions.events.effects()) {
      if (effect.kind === 'result') results.push(effect.result);
      else if (effect.kind === 'invalidateLeader') this.cluster.invalidateLeader(effect.topic, effect.partition);
      else {
        const { topic, partition, leader, node } = effect;
        this.cluster.learnLeader(topic, partition, leader, node && { ...node, rack: node.rack ?? undefined });
      }
    }
    notifyAcknowledged(this.cluster.observer, this.settings.groupId, results);
    this.#results.notify(results);
  }

  /** Maps the assigned partitions to their leaders, as far as the metadata knows them. */
  #assign(): void {
    const { topicsById } = this.cluster.image;
    const led: LedPartition[] = [];
    this.#lookupRetryAtMs = Infinity;
    for (const [topicId, partitions] of this.#membership.assignment) {
      const topic = topicsById.get(topicId);
      if (topic === undefined) this.#lookupRetryAtMs = this.#nowMs() + LOOKUP_RETRY_MS;
      else {
        for (const partition of partitions) {
          led.push({ topicId, topic: topic.name, partition, leader: topic.partitions[partition]?.leader ?? -1 });
        }
      }
    }
    this.#led = led;
    this.#sessions.assign(led);
    this.#pump();
  }

  /** Refreshes metadata for an assigned topic that is not in it yet. */
  #lookUp(): void {
    this.#lookupRetryAtMs = this.#nowMs() + LOOKUP_RETRY_MS;
    this.cluster.refresh(this.#topics ?? []).catch((reason: unknown) => {
      const { groupId } = this.settings;
      this.cluster.ports.logger.warn('failed to look up the topics of a share group', {
        groupId,
        reason: asError(reason).message,
      });
    });
  }

  #nowMs(): number {
    return this.cluster.ports.clock.monotonicMs();
  }

  #throwIfClosed(): void {
    if (this.#closing === undefined) return;
    throw new KafkaError('CLOSED', 'the share consumer is closed', { about: `share group ${this.settings.groupId}` });
  }
}
