import type { TopicImage } from '../cluster/cluster.js';
import type { ProducerEffect, ProduceRequest, RequestBatch } from './effects.js';
import type { ProducerBatch } from './batch.js';
import type { PartitionWriter } from './partition-writer.js';
import type { ReadyWriters } from './ready-writers.js';
import type { ProducerSettings } from './producer-options.js';

/** How many new leaders in a row are followed without backoff, so that endless redirects cause no busy loop. */
const LEADER_HOPS_MAX = 3;

/** The sender's view of the accumulator. */
export interface SenderSource {
  imageOf(topic: string): TopicImage | undefined;
  /** Called when a batch of the partition has been sent. */
  onSent(writer: PartitionWriter): void;
}

/** The sender's state for one broker. It is never removed, because a cluster has few brokers. */
interface Destination {
  inFlight: number;
  /** The request that is being filled for this broker. */
  request: ProduceRequest | undefined;
}

/** Groups ready batches into Produce requests, subject to in-flight limits, request size, backoff and linger. */
export class ProduceSender {
  readonly #destinations = new Map<number, Destination>();
  #nowMs = 0;
  #skipsLinger = false;
  /** When a waiting batch can next be sent. */
  wakeAtMs = Infinity;

  constructor(
    private readonly settings: ProducerSettings,
    private readonly effects: ProducerEffect[],
    private readonly source: SenderSource,
  ) {}

  get requestCount(): number {
    let count = 0;
    for (const { inFlight } of this.#destinations.values()) count += inFlight;
    return count;
  }

  /** Records that a request has finished. */
  onRequestFinished({ nodeId }: ProduceRequest): void {
    this.#destinations.get(nodeId)!.inFlight -= 1;
  }

  /**
   * Sends every batch that can be sent, and removes partitions from `ready` that cannot progress until their next
   * event.
   */
  sendReady(ready: ReadyWriters, nowMs: number, skipsLinger: boolean): void {
    this.wakeAtMs = Infinity;
    this.#nowMs = nowMs;
    this.#skipsLinger = skipsLinger;
    const requests: ProduceRequest[] = [];
    let emitted = 0;
    for (let isMoving = true; isMoving;) {
      isMoving = false;
      for (const writer of ready.all) {
        const loaded = this.#tryAdd(writer, requests);
        if (loaded === 'idle') writer.isReady = false;
        else if (loaded === 'moved') isMoving = true;
      }
      ready.sweep();
      for (; emitted < requests.length; emitted++) {
        const request = requests[emitted]!;
        this.#destinations.get(request.nodeId)!.request = undefined;
        this.effects.push({ kind: 'send', request });
      }
    }
  }

  #tryAdd(writer: PartitionWriter, requests: ProduceRequest[]): 'moved' | 'idle' | 'later' {
    const batch = writer.next();
    if (batch === undefined) return 'idle';
    const image = this.source.imageOf(writer.topic)?.partitions[writer.partition];
    const nowMs = this.#nowMs;
    const hops = writer.failures <= LEADER_HOPS_MAX && (image?.leaderEpoch ?? -1) > writer.failedEpoch;
    if (writer.notBeforeMs > nowMs && !hops) {
      return this.#later(writer.notBeforeMs);
    }
    if (image === undefined || image.leader < 0) {
      this.effects.push({ kind: 'invalidateLeader', topic: writer.topic, partition: writer.partition });
      writer.failedEpoch = image?.leaderEpoch ?? -1;
      writer.notBeforeMs = nowMs + this.settings.retryBackoffMs;
      return this.#later(writer.notBeforeMs);
    }
    if (writer.awaitsLeader(batch, image.leaderEpoch)) return 'idle';
    const lingersToMs = this.#lingersTo(writer, batch);
    if (lingersToMs > nowMs) return this.#later(lingersToMs);
    if (!this.#append(writer, batch, image.leader, requests)) return 'later';
    batch.leaderEpoch = image.leaderEpoch;
    return 'moved';
  }

  #later(atMs: number): 'later' {
    if (atMs < this.wakeAtMs) this.wakeAtMs = atMs;
    return 'later';
  }

  #lingersTo(writer: PartitionWriter, batch: ProducerBatch): number {
    const { lingerMs } = this.settings;
    if (lingerMs === 0 || this.#skipsLinger || !batch.isOpen || batch.isUrgent || writer.waiting.length > 1) return 0;
    return batch.createdMs + lingerMs;
  }

  #append(writer: PartitionWriter, batch: ProducerBatch, nodeId: number, requests: ProduceRequest[]): boolean {
    const destination = this.#destination(nodeId);
    const { request } = destination;
    const { maxInFlightRequests, maxRequestBytes } = this.settings;
    if (request === undefined) {
      if (destination.inFlight >= maxInFlightRequests) return false;
    } else if (writer.lastRequest === request || request.bytes + batch.sizeBytes > maxRequestBytes) return false;
    writer.markSent(batch);
    const { producerId, producerEpoch } = writer.identity;
    const bytes = batch.bytes(producerId, producerEpoch, batch.baseSequence);
    const entry: RequestBatch = { writer, batch, bytes };
    if (request === undefined) {
      destination.inFlight += 1;
      destination.request = { nodeId, batches: [entry], bytes: bytes.byteLength };
      requests.push(destination.request);
    } else {
      request.batches.push(entry);
      request.bytes += bytes.byteLength;
    }
    writer.lastRequest = destination.request;
    this.source.onSent(writer);
    return true;
  }

  #destination(nodeId: number): Destination {
    let destination = this.#destinations.get(nodeId);
    if (destination === undefined) {
      destination = { inFlight: 0, request: undefined };
      this.#destinations.set(nodeId, destination);
    }
    return destination;
  }
}
