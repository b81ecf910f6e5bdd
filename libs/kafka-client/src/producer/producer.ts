import { PausableClock, type Timer } from '@trunkline/kernel';
import { InitProducerId, Produce } from '@trunkline/kafka-protocol';
import { BatchSlab } from '@trunkline/kafka-records';
import type { Cluster } from '../cluster/cluster.js';
import { KafkaError } from '../error.js';
import type { ClientObserver } from '../observer.js';
import type { TopicPartition } from '../topic-partition.js';
import { batchResponsesOf } from './produce-response.js';
import type { ProducerBatch } from './batch.js';
import type { ProducerEffect, SettleEffect, ProduceRequest } from './effects.js';
import { encodeRecord } from './encode.js';
import { type IdOf, idIn, idsOf, produceBody, versionMaxOf } from './produce-request.js';
import { ProducerMachine } from './producer-machine.js';
import { type ProducerOptions, type ProducerSettings, producerSettings } from './producer-options.js';
import type { ProducerRecord, RecordMetadata, SendCallback } from './producer-record.js';
import { BufferQuota } from './buffer-quota.js';
import { CutOffLeaders } from './cut-off-leaders.js';
import { notifyCompleted, notifySent } from './batch-observer.js';
import type { EncodedRecord } from './topic-writers.js';
import type { TransactionGroup, OffsetToCommit } from './transaction-offsets.js';
import { type TransactionHost, TransactionManager } from './transaction-manager.js';
import { BatchingWindow } from './batching-window.js';

/** The clock is read at least this often while a record waits, so a much longer gap shows a blocked event loop. */
const TICK_MS = 1_000;

/** How often records that wait for buffer space are checked for a leader that has been cut off. */
const CUT_OFF_CHECK_MS = 500;

/**
 * Writes records in batches. By default each record is written once, and in order within its partition.
 *
 * Records sent in one event-loop tick go out together, as one batch per partition and one request per broker. A record
 * that fails with TIMED_OUT, DISCONNECTED or CLOSED may still have been written. Its creator must close the producer.
 *
 * @example
 * const producer = client.producer({ compression: 'gzip' });
 * const { partition, offset } = await producer.send({ topic: 'orders', key: 'a', value: 'hello' });
 */
export class Producer {
  readonly settings: ProducerSettings;
  readonly #machine: ProducerMachine;
  readonly #quota: BufferQuota;
  readonly #clock: PausableClock;
  readonly #window: BatchingWindow;
  readonly #transactions: TransactionManager | undefined;
  readonly #watched = new Map<string, { release(): void }>();
  readonly #stopImage: () => void;
  readonly #idOf: IdOf = (topic) => idIn(this.#machine.imageOf(topic));
  #timer: Timer | undefined;
  #timerAtMs = Infinity;
  #isPerforming = false;
  #idleWaiters: (() => void)[] = [];
  #closed: Promise<void> | undefined;
  readonly #closing = new AbortController();

  /** Throws KafkaError MISUSE for invalid options. */
  constructor(
    private readonly cluster: Cluster,
    options: ProducerOptions = {},
    private readonly observer: ClientObserver = {},
  ) {
    const settings = producerSettings(options);
    const { ports } = cluster;
    if (settings.compression !== 'none' && ports.compression === undefined) {
      const problem = `compression ${settings.compression} needs the compression port`;
      throw new KafkaError('MISUSE', problem, { about: 'producer options' });
    }
    this.settings = settings;
    this.#clock = new PausableClock(ports.clock);
    const clock = { nowMs: () => ports.clock.nowMs(), monotonicMs: () => this.#nowMs() };
    this.#window = new BatchingWindow(clock, () => {
      this.#machine.pump(this.#window.nowMs);
      this.#perform();
    });
    const { compression, transactionalId } = settings;
    const batchOptions = {
      crc32c: ports.crc32c,
      compression,
      isTransactional: transactionalId !== undefined,
      slab: new BatchSlab(),
      ...(ports.compression !== undefined && { codecs: ports.compression }),
    };
    const cutOff = new CutOffLeaders(cluster);
    this.#machine = new ProducerMachine(settings, batchOptions, ports.random, cutOff.has);
    this.#machine.applyMetadata(0, cluster.image);
    this.#quota = new BufferQuota(
      settings,
      () => this.#machine.bufferedBytes,
      (record) => this.#add(record),
      cutOff,
    );
    if (transactionalId !== undefined) this.#transactions = new TransactionManager(this.#host(), transactionalId);
    this.#stopImage = cluster.onImage((image) => {
      this.#machine.applyMetadata(this.#nowMs(), image);
      this.#window.open();
    });
  }

  /**
   * Sends a record and resolves once it is acknowledged according to `acks`. Rejects with a KafkaError: a broker's
   * error, TIMED_OUT after `deliveryTimeoutMs`, OVERLOADED, MESSAGE_TOO_LARGE, UNKNOWN_TOPIC_OR_PARTITION, CLOSED or
   * MISUSE.
   */
  send(record: ProducerRecord): Promise<RecordMetadata> {
    const { topic } = record;
    return new Promise((resolve, reject) => {
      this.enqueue(record, (error, partition, offset, timestampMs) => {
        if (error === undefined) resolve({ topic, partition, offset, timestampMs });
        else reject(error);
      });
    });
  }

  /**
   * Sends records and waits for all of them. Resolves with their metadata in order, or rejects with the first error.
   */
  sendAll(records: readonly ProducerRecord[]): Promise<RecordMetadata[]> {
    return new Promise((resolve, reject) => {
      const results = Array.from<RecordMetadata>({ length: records.length });
      let left = records.length;
      let failure: KafkaError | undefined;
      if (left === 0) return resolve(results);
      for (let index = 0; index < records.length; index++) {
        const { topic } = records[index]!;
        this.enqueue(records[index]!, (error, partition, offset, timestampMs) => {
          failure ??= error;
          results[index] = { topic, partition, offset, timestampMs };
          left -= 1;
          if (left > 0) return;
          if (failure === undefined) resolve(results);
          else reject(failure);
        });
      }
    });
  }

  /**
   * Like `send`, with a callback. It is called exactly once, and synchronously if the record is rejected immediately.
   */
  enqueue(record: ProducerRecord, settled: SendCallback): void {
    let encoded: EncodedRecord;
    this.#window.open();
    try {
      if (this.#closed !== undefined) throw closedError();
      this.#transactions?.state.check('send');
      encoded = encodeRecord(record, this.#window.wallMs, this.settings, settled);
    } catch (reason) {
      return settled(KafkaError.from(reason, 'MISUSE'), record.partition ?? -1, -1, -1);
    }
    this.#quota.take(this.#window.nowMs, encoded);
  }

  /**
   * Takes over the transactional ID, which fences an older producer and aborts its open transaction. Call it once
   * before the first transaction. Rejects with a KafkaError, and can be called again if that is retriable.
   */
  async initTransactions(): Promise<void> {
    await this.#transactional().init();
  }

  /** Starts a transaction. `read_committed` consumers see all of its records or none. */
  beginTransaction(): void {
    this.#transactional().begin();
  }

  /**
   * Adds a group's offsets to the open transaction (KIP-447). If a member is given, the broker rejects a fenced one.
   */
  async sendOffsetsToTransaction(offsets: readonly OffsetToCommit[], group: TransactionGroup): Promise<void> {
    await this.#transactional().sendOffsets(offsets, group);
  }

  /**
   * Flushes and commits the transaction. If any part of it failed, this rejects and you must abort. After a retriable
   * error of the commit itself the outcome is unknown: call it again.
   */
  async commitTransaction(): Promise<void> {
    await this.#transactional().commit();
  }

  /** Aborts the transaction. Incomplete sends reject with ABORTED. */
  async abortTransaction(): Promise<void> {
    await this.#transactional().abort();
  }

  /**
   * Runs a function in a transaction and commits. If `run` or the transaction fails, aborts and rejects with that
   * error.
   */
  async transaction<T>(run: (producer: this) => Promise<T>): Promise<T> {
    this.beginTransaction();
    try {
      const result = await run(this);
      await this.commitTransaction();
      return result;
    } catch (reason) {
      // Aborting is impossible after a commit with an unknown outcome or a fatal error. The rethrown error says which.
      if (this.#transactional().state.errorFor('abortTransaction') === undefined) await this.abortTransaction();
      throw reason;
    }
  }

  /** Sends lingering batches, and resolves once every earlier record has succeeded or failed, or those of one partition. */
  flush(only?: TopicPartition): Promise<void> {
    return new Promise((resolve) => {
      this.#quota.whenAdmitted(() => {
        this.#machine.flush(resolve, only);
        this.#perform();
        this.#window.open();
      });
    });
  }

  /**
   * Stops accepting records and waits up to `timeoutMs` for pending ones. The rest fail with CLOSED, although those in
   * flight may still be written. Never rejects.
   */
  close({ timeoutMs = this.settings.deliveryTimeoutMs }: { readonly timeoutMs?: number } = {}): Promise<void> {
    this.#closed ??= this.#close(timeoutMs);
    return this.#closed;
  }

  /**
   * Closes without waiting for pending records, also during a `close`.
   * @internal
   */
  abandon(): void {
    void this.close();
    this.#failPending();
  }

  #failPending(): void {
    this.#quota.failAll(closedError());
    this.#machine.failAll((batch) => closedError(batch));
    this.#perform();
  }

  async #close(timeoutMs: number): Promise<void> {
    this.#machine.skipLinger();
    const sent = this.flush().then(() => this.#transactions?.leave());
    await new Promise<void>((resolve) => {
      const timer = this.cluster.after(timeoutMs, resolve);
      void sent.finally(() => {
        timer.cancel();
        resolve();
      });
    });
    this.#failPending();
    this.#closing.abort();
    this.#stopImage();
    this.#timer?.cancel();
    for (const watch of this.#watched.values()) watch.release();
  }

  #transactional(): TransactionManager {
    if (this.#closed !== undefined) throw closedError();
    if (this.#transactions !== undefined) return this.#transactions;
    const advice = 'set the producer option transactionalId';
    throw new KafkaError('MISUSE', 'transactions require a transactional id', { about: 'producer', advice });
  }

  /** Resolves once no request is in flight. */
  #idle(): Promise<void> {
    if (this.#machine.requestCount === 0) return Promise.resolve();
    return new Promise((resolve) => this.#idleWaiters.push(resolve));
  }

  /** A blocked event loop does not use up the timeouts of records whose acknowledgements it could not read. */
  #nowMs(): number {
    return this.#clock.read(this.#clock.lastMs + 2 * TICK_MS);
  }

  #host(): TransactionHost {
    return {
      cluster: this.cluster,
      settings: this.settings,
      machine: this.#machine,
      signal: this.#closing.signal,
      idle: () => this.#idle(),
      flush: () => this.flush(),
      failPending: (errorOf) => {
        this.#quota.failAll(errorOf());
        this.#machine.failAll(errorOf);
      },
      act: () => {
        this.#window.open();
        this.#perform();
      },
    };
  }

  #add(record: EncodedRecord): void {
    this.#window.open(); // A blocked record is admitted outside a window, and nothing else may follow that sends it.
    this.#window.grow();
    this.#machine.add(this.#window.nowMs, record);
    if (!this.#watched.has(record.topic)) this.#watched.set(record.topic, this.cluster.watch([record.topic]));
  }

  /** Performs the machine's effects, including those added meanwhile by callbacks that send more records. */
  #perform(): void {
    if (this.#isPerforming) return;
    this.#isPerforming = true;
    const { effects } = this.#machine;
    const hadAny = effects.length > 0;
    for (let at = 0; at < effects.length; at++) this.#do(effects[at]!);
    while (effects.length > 0) effects.pop(); // Assigning a length of 0 costs as much as fifty pops.
    this.#isPerforming = false;
    if (hadAny && this.#quota.hasWaiters) this.#quota.admit(this.#nowMs());
    this.#wake();
  }

  #do(effect: ProducerEffect): void {
    switch (effect.kind) {
      case 'send':
        return this.#send(effect.request);
      case 'settle':
        return this.#settle(effect);
      case 'fail':
        return effect.record.settled(effect.error, effect.record.partition ?? -1, -1, effect.record.timestampMs);
      case 'invalidateLeader':
        return this.cluster.invalidateLeader(effect.topic, effect.partition);
      case 'leaderHint':
        return this.cluster.learnLeader(effect.topic, effect.partition, effect.leader, effect.node);
      case 'lookUp':
        return void this.#lookUp(effect.topic);
      case 'initProducerId':
        return void this.#initProducerId();
      case 'addPartition':
        return this.#transactions?.addPartition(effect.topic, effect.partition);
    }
  }

  #send(request: ProduceRequest): void {
    const { cluster, settings, observer } = this;
    this.#transactions?.onBatchSent();
    const ids = idsOf(request, this.#idOf);
    const versionMax = Math.min(versionMaxOf(ids), this.#transactions?.produceVersionMax ?? Infinity);
    const options = {
      timeoutMs: settings.requestTimeoutMs,
      connectionName: settings.connectionName,
      versionMax,
      noResponse: settings.acks === 0,
      isIdempotent: settings.idempotent,
    };
    const body = produceBody(request, settings, ids);
    const sentMs = observer.batchCompleted === undefined ? 0 : this.#nowMs();
    notifySent(observer, request);
    cluster.send(request.nodeId, Produce, body, options, (error, response) => {
      this.#window.open();
      const now = this.#window.nowMs;
      const failure = error === undefined ? undefined : KafkaError.from(error, 'DISCONNECTED');
      const responses =
        response === undefined ? undefined : batchResponsesOf(request, response.body, response.version, ids);
      notifyCompleted(observer, request, now - sentMs, failure, responses);
      if (failure !== undefined) this.#machine.failed(now, request, failure);
      else if (responses === undefined) this.#machine.onWritten(request);
      else this.#machine.onResponse(now, request, responses);
      this.#perform();
      if (this.#idleWaiters.length > 0 && this.#machine.requestCount === 0) {
        for (const resolve of this.#idleWaiters.splice(0)) resolve();
      }
    });
  }

  #settle({ batch, writer, error, baseOffset, appendTimeMs, areJobsAdded, recordErrors }: SettleEffect): void {
    if (error !== undefined) this.#transactions?.batchFailed(error);
    if (recordErrors === undefined)
      return batch.settle(error, writer.partition, baseOffset, appendTimeMs, areJobsAdded);
    batch.settleEach((index) => recordError(error!, recordErrors.get(index)), writer.partition);
  }

  async #lookUp(topic: string): Promise<void> {
    const { allowAutoCreation } = this.settings;
    let failure: KafkaError | undefined;
    try {
      const found = await this.cluster.topic(topic, { allowAutoCreation });
      // The topic is known, but perhaps without the partition that a record is waiting for.
      if (found !== undefined) await this.cluster.refresh([topic]);
    } catch (reason) {
      failure = KafkaError.from(reason, 'UNREACHABLE');
    }
    this.#window.open();
    this.#machine.applyMetadata(this.#window.nowMs, this.cluster.image);
    this.#machine.lookedUp(this.#window.nowMs, topic, failure);
  }

  async #initProducerId(): Promise<void> {
    const { deliveryTimeoutMs, transactionTimeoutMs } = this.settings;
    const request = { transactionalId: null, transactionTimeoutMs };
    try {
      const { body } = await this.cluster.requestWithRetries({ kind: 'anyone' }, InitProducerId, request, {
        timeoutMs: deliveryTimeoutMs,
        versionMax: 5,
        codeOf: ({ errorCode }) => errorCode,
        signal: this.#closing.signal,
      });
      const advice = 'grant IDEMPOTENT_WRITE on the cluster, or WRITE on a topic, or set idempotent to false';
      KafkaError.check(body.errorCode, 'a producer id', undefined, advice);
      this.#window.open();
      this.#machine.setProducerId({ producerId: body.producerId, producerEpoch: body.producerEpoch });
    } catch (reason) {
      this.#window.open();
      this.#machine.producerIdFailed(this.#window.nowMs, KafkaError.from(reason, 'UNREACHABLE', 'a producer id'));
    }
    this.#perform();
  }

  #wake(): void {
    const mayBeCutOff = this.#quota.hasWaiters && this.cluster.image.brokers.size > 1;
    const checkAtMs = mayBeCutOff ? this.#nowMs() + CUT_OFF_CHECK_MS : Infinity;
    const dueMs = Math.min(this.#machine.wakeAtMs, this.#quota.wakeAtMs, checkAtMs);
    const atMs = dueMs === Infinity ? dueMs : Math.min(dueMs, this.#clock.lastMs + TICK_MS);
    if (atMs >= this.#timerAtMs || this.#closing.signal.aborted) return;
    this.#timer?.cancel();
    this.#timerAtMs = atMs;
    this.#timer = this.cluster.after(Math.max(1, Math.ceil(atMs - this.#nowMs())), () => {
      this.#timerAtMs = Infinity;
      this.#quota.admit(this.#nowMs());
      this.#window.open();
    });
  }
}

/** The error for records that are pending or sent when the producer is closed. */
function closedError(batch?: ProducerBatch): KafkaError {
  const detail =
    batch !== undefined && batch.attempts > 0
      ? 'the producer was closed before the broker acknowledged the record, which may have been written'
      : 'the producer is closed';
  return new KafkaError('CLOSED', detail, batch?.lastError === undefined ? {} : { cause: batch.lastError });
}

/** The error of a record that was rejected itself, or because of another record in its batch. */
function recordError(error: KafkaError, own: string | undefined): KafkaError {
  const detail = own ?? `another record in the same batch was rejected: ${error.detail}`;
  return new KafkaError(error.code, detail, {
    ...(error.about !== undefined && { about: error.about }),
    ...(error.advice !== undefined && { advice: error.advice }),
  });
}
