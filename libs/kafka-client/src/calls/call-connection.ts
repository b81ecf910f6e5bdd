import {
  BATCH_LIMITS,
  BatchWriter,
  type FrameToBroker,
  type FrameToClient,
  MalformedBatchError,
  readToClient,
  writeToBroker,
} from '@trunkline/call-router';
import { type Timer, soon, alignedClock } from '@trunkline/kernel';
import { OpenCalls, type ResponseOf } from '@trunkline/kafka-protocol';
import type { KafkaCluster } from '../cluster/kafka-cluster.js';
import type { BatchSink } from '../connection/batch-channel.js';
import { KafkaError } from '../error.js';

const HEARTBEAT_MS = 2_000;
/**
 * This many frames are sent without waiting for the end of the tick. Concurrent calls would otherwise travel as one
 * batch, and the caller, the broker and the responder would take turns instead of working in parallel.
 */
const EARLY_WRITE_FRAMES = 32;

export interface CallConnectionOwner {
  readonly cluster: KafkaCluster;
  readonly linkId: string;
  readonly connectionName: string;
  opened(connection: CallConnection): void;
  received(connection: CallConnection, frames: readonly FrameToClient[]): void;
  /** The broker's metadata may be outdated. */
  suspected(connection: CallConnection): void;
  /** It has closed, or has failed to open. Called once. */
  ended(connection: CallConnection, reason: KafkaError): void;
}

/**
 * One connection of a link to one broker. Its heartbeat is an ordinary request, so the client's silence monitor probes,
 * relays and replaces it like any other connection.
 */
export class CallConnection {
  /** The calls that are open or opening on it. It sends heartbeats only while there are some. */
  readonly calls = new Set<string>();
  /** The largest key and body, together, that the broker reads. */
  payloadBytesMax = 0;
  #writer = new BatchWriter();
  #sink: BatchSink | undefined;
  #timer: Timer | undefined;
  #isHeartbeatInFlight = false;
  #isFlushDue = false;
  #unwrittenFrames = 0;
  #hasEnded = false;

  constructor(
    readonly nodeId: number,
    private readonly owner: CallConnectionOwner,
  ) {
    this.#sendHeartbeat();
  }

  get isOpen(): boolean {
    return this.#sink !== undefined && !this.#hasEnded;
  }

  /** The bytes that the broker has not read. */
  get unsentBytes(): number {
    return this.#writer.bufferedBytes + (this.#sink?.pendingBytes() ?? 0);
  }

  /** Only while it is open. */
  send(frame: FrameToBroker): void {
    writeToBroker(this.#writer, frame);
    if (frame.kind === 'open') this.#scheduleHeartbeat();
    if (++this.#unwrittenFrames === EARLY_WRITE_FRAMES) {
      this.#flush();
      return this.#sink?.flush();
    }
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    soon(this.#flush);
  }

  /** Stops the heartbeats, and resolves when the broker has read everything, or after `timeoutMs`. */
  async finish(timeoutMs: number): Promise<void> {
    const wasOpen = this.isOpen;
    this.#flush();
    this.#hasEnded = true;
    this.#timer?.cancel();
    if (wasOpen) await new Promise<void>((resolve) => this.#request(timeoutMs, () => resolve()));
  }

  readonly #flush = (): void => {
    this.#isFlushDue = false;
    this.#unwrittenFrames = 0;
    if (this.#writer.bufferedBytes > 0 && this.#sink?.isWritable() === true) this.#sink.write(this.#writer.take());
  };

  #scheduleHeartbeat(): void {
    if (this.#timer !== undefined || this.#isHeartbeatInFlight || this.#hasEnded || this.calls.size === 0) return;
    this.#timer = alignedClock(this.owner.cluster.ports.clock).after(HEARTBEAT_MS, () => {
      this.#timer = undefined;
      this.#sendHeartbeat();
    });
  }

  #sendHeartbeat(): void {
    this.#isHeartbeatInFlight = true;
    this.#request(undefined, (result) => {
      this.#isHeartbeatInFlight = false;
      if (this.#hasEnded) return;
      // An open connection reports its own end. A heartbeat also fails if it has waited too long for a quota.
      if (this.#sink === undefined) this.#open(result);
      else if (!(result instanceof KafkaError) && result.isMetadataStale) this.owner.suspected(this);
      this.#scheduleHeartbeat();
    });
  }

  #request(timeoutMs: number | undefined, done: (result: ResponseOf<typeof OpenCalls> | KafkaError) => void): void {
    const { cluster, linkId, connectionName } = this.owner;
    const options = { connectionName, isIdempotent: true, failsOnConnectError: true, ...(timeoutMs && { timeoutMs }) };
    cluster.send(this.nodeId, OpenCalls, { linkId }, options, (error, response) => {
      if (response === undefined) return done(KafkaError.from(error, 'DISCONNECTED'));
      const { body } = response;
      done(KafkaError.ofCode(body.errorCode, this.#about, body.errorMessage) ?? body);
    });
  }

  #open(result: ResponseOf<typeof OpenCalls> | KafkaError): void {
    if (result instanceof KafkaError) return this.#end(result);
    this.#sink = this.owner.cluster.openBatches(this.nodeId, this.owner.connectionName, {
      received: (batch) => this.#receive(batch),
      writable: this.#flush,
      ended: (reason) => this.#end(reason),
    });
    if (this.#sink === undefined) {
      return this.#end(new KafkaError('DISCONNECTED', 'the connection closed immediately', { about: this.#about }));
    }
    this.#writer = new BatchWriter(Math.min(BATCH_LIMITS.bytesMax, result.maxBatchBytes));
    this.payloadBytesMax = result.maxBatchBytes - BATCH_LIMITS.overheadBytesMax;
    this.owner.opened(this);
  }

  #receive(batch: Uint8Array): void {
    if (this.#hasEnded) return;
    let frames: FrameToClient[];
    try {
      frames = readToClient(batch);
    } catch (reason) {
      throw reason instanceof MalformedBatchError ? KafkaError.from(reason, 'PROTOCOL_VIOLATION') : reason;
    }
    for (const frame of frames) if (frame.kind === 'throttle') this.#sink?.throttle(frame.throttleMs);
    this.owner.received(this, frames);
  }

  #end(reason: KafkaError): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#timer?.cancel();
    this.owner.ended(this, reason);
  }

  get #about(): string {
    return `broker ${this.nodeId}`;
  }
}
