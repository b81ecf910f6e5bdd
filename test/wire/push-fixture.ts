import { createConnection, type Socket } from 'node:net';
import { afterEach } from '@jest/globals';
import { type Clock, concatBytes } from '@trunkline/kernel';
import { NodeNetwork, nodeClock } from '@trunkline/platform';
import {
  type AnyApi,
  type Decoded,
  type Encodable,
  Fetch,
  FrameAssembler,
  OpenPush,
  PushControl,
  SUBSCRIPTION_END_BYTES,
  correlationIdOf,
  decodeResponse,
  encodeRequest,
} from '@trunkline/kafka-protocol';
import { RecordingLogger, type TestBrokerOptions, until } from '@trunkline/test-support';
import { type FetchOptions, type TestTopic, fetchRequest, startDataBroker, valuesIn } from './data-fixture.js';

const FETCH_VERSION = 12;

/** A TCP connection that records every frame, for tests of push mode. */
export class PushClient {
  /** The frames received so far, without their size prefix. */
  readonly frames: Uint8Array[] = [];
  isClosed = false;
  readonly socket: Socket;
  #nextId = 1;

  constructor(port: number) {
    const assembler = new FrameAssembler(() => {});
    this.socket = createConnection({ port, host: '127.0.0.1', noDelay: true });
    this.socket.on('error', () => {});
    this.socket.on('close', () => (this.isClosed = true));
    this.socket.on('data', (bytes: Uint8Array) => {
      assembler.push(bytes);
      for (let frame = assembler.next(); frame !== undefined; frame = assembler.next()) this.frames.push(frame);
    });
  }

  write<A extends AnyApi>(correlationId: number, api: A, version: number, body: Encodable<A['request']>): void {
    this.socket.write(concatBytes(encodeRequest(api, version, { correlationId, clientId: 'push' }, body)));
  }

  async send<A extends AnyApi>(
    api: A,
    version: number,
    body: Encodable<A['request']>,
  ): Promise<Decoded<A['response']>> {
    const id = this.#nextId++;
    this.write(id, api, version, body);
    return decodeResponse(api, version, await until(`${api.name} has a response`, () => this.framesOf(id)[0])).body;
  }

  async open(windowBytes = 1_048_576): Promise<this> {
    const { errorCode } = await this.send(OpenPush, 1, { windowBytes });
    if (errorCode !== 0) throw new Error(`OpenPush failed with error ${errorCode}`);
    return this;
  }

  subscribe(id: number, topic: TestTopic, options: FetchOptions = {}): void {
    this.write(id, Fetch, FETCH_VERSION, fetchRequest([topic], { maxWaitMs: 60_000, ...options }));
  }

  control(subscriptionId: number, creditBytes: number, stop = false): void {
    this.write(0, PushControl, 0, { subscriptionId, creditBytes, stop });
  }

  framesOf(id: number): Uint8Array[] {
    return this.frames.filter((frame) => correlationIdOf(frame) === id);
  }

  responsesOf(id: number): Decoded<(typeof Fetch)['response']>[] {
    return this.framesOf(id)
      .filter(({ length }) => length > SUBSCRIPTION_END_BYTES)
      .map((frame) => decodeResponse(Fetch, FETCH_VERSION, frame).body);
  }

  valuesOf(id: number): string[] {
    const topics = this.responsesOf(id).flatMap(({ responses }) => responses);
    return topics.flatMap(({ partitions }) => partitions.flatMap(({ records }) => valuesIn(records)));
  }

  hasEnded(id: number): boolean {
    return this.framesOf(id).at(-1)?.length === SUBSCRIPTION_END_BYTES;
  }

  async waitForValues(id: number, count: number): Promise<void> {
    await until(`subscription ${id} has ${count} values`, () => this.valuesOf(id).length >= count);
  }

  async waitForEnd(id: number): Promise<void> {
    await until(`subscription ${id} has ended`, () => this.hasEnded(id));
  }
}

/** The real clock, with a monotonic time that tests can advance. */
class SkippingClock implements Clock {
  /** Added to the monotonic time, without firing timers. */
  skippedMs = 0;

  readonly nowMs = (): number => nodeClock.nowMs();
  readonly monotonicMs = (): number => nodeClock.monotonicMs() + this.skippedMs;
  readonly after: Clock['after'] = (delayMs, run) => nodeClock.after(delayMs, run);
}

/** Returns a function that starts a broker on a TCP port. It and its clients stop after each test. */
export function pushBrokers() {
  const cleanups: (() => unknown)[] = [];
  afterEach(async () => {
    for (const cleanup of cleanups.splice(0).toReversed()) await cleanup();
  });
  return async (options: TestBrokerOptions = {}) => {
    const logger = new RecordingLogger();
    const clock = new SkippingClock();
    const test = await startDataBroker({ network: new NodeNetwork(), logger, clock, ...options });
    cleanups.push(() => test.stop());
    const { port } = test.broker.addresses[0]!.advertised;
    const connect = (): PushClient => {
      const client = new PushClient(port);
      cleanups.push(() => client.socket.destroy());
      return client;
    };
    const log = (): string => logger.lines.map(({ message }) => message).join('\n');
    return { test, port, clock, connect, log, onEnd: (cleanup: () => unknown) => void cleanups.push(cleanup) };
  };
}
