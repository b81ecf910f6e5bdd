import { afterEach } from '@jest/globals';
import type { CallLink } from '@trunkline/bus/engine';
import {
  BatchWriter,
  type FrameToBroker,
  type FrameToClient,
  type RequestFrame,
  type RouterFrame,
  isCallBatch,
  readToClient,
  writeToBroker,
} from '@trunkline/call-router';
import { KafkaEngine, type KafkaOptions } from '@trunkline/engine-kafka';
import { type Clock, type Link, type Network, fromUtf8, utf8 } from '@trunkline/kernel';
import { nodeClock } from '@trunkline/platform';
import { FrameAssembler, OpenCalls, encodeRequest } from '@trunkline/kafka-protocol';
import { InProcessNetwork, RecordingLogger, startTestBroker, until } from '@trunkline/test-support';
import { newTopic } from './authorization/fixture.js';

export const CALL = 'prices';
const ADDRESS = { host: '127.0.0.1', port: 9092 };
/** The interval at which a broker checks its connections. */
const CHECK_MS = 1_000;

type Received<Kind> = Extract<FrameToClient, { kind: Kind }>;

/** One end of calls, which records what it receives. */
abstract class Peer {
  readonly frames: FrameToClient[] = [];

  abstract send(frame: FrameToBroker): void;

  all<Kind extends FrameToClient['kind']>(kind: Kind): Received<Kind>[] {
    return this.frames.filter((frame): frame is Received<Kind> => frame.kind === kind);
  }

  /** Waits for the frame of this kind that has this id. */
  next<Kind extends FrameToClient['kind']>(kind: Kind, id?: string) {
    const matches = (frame: FrameToClient) => id === undefined || ('id' in frame && frame.id === id);
    return until(`${kind} ${id ?? ''} has arrived`, () => this.all(kind).find(matches));
  }

  request(id: string, fields: Partial<RequestFrame> = {}): void {
    const defaults = { key: null, remainingMs: 60_000, parent: '', isResent: false, body: utf8(`body of ${id}`) };
    this.send({ kind: 'request', call: CALL, id, ...defaults, ...fields });
  }

  reply(id: string, body = utf8(`reply to ${id}`)): void {
    this.send({ kind: 'reply', call: CALL, id, body });
  }

  async attach(slots: number, running: string[] = []): Promise<this> {
    const count = this.all('attached').length;
    this.send({ kind: 'attach', call: CALL, slots, state: 'active', running, isResumed: running.length > 0 });
    await until('the responder is attached', () => this.all('attached').length > count);
    return this;
  }

  /** Resolves once the router has handled all earlier frames. */
  async absentMs(): Promise<number> {
    const count = this.all('presence').length;
    this.send({ kind: 'check', call: CALL });
    return (await until('the check is answered', () => this.all('presence')[count])).absentMs;
  }

  async replyText(id: string): Promise<string> {
    return fromUtf8((await this.next('reply', id)).body!);
  }
}

/** A real link of a real engine. */
export class LinkPeer extends Peer {
  /** `up`, `unrouted`, `down CODE` and the kinds of frames, in the order of their arrival. */
  readonly events: string[] = [];
  readonly link: CallLink;
  state = 'new';
  onFrame: (frame: RouterFrame) => void = () => {};

  constructor(
    readonly engine: KafkaEngine,
    id: string,
  ) {
    super();
    const changed = (state: string) => void this.events.push((this.state = state));
    this.link = engine.capabilities.calls!.connect(id, {
      up: () => changed('up'),
      down: (_, { code }) => changed(`down ${code}`),
      unrouted: () => changed('unrouted'),
      receive: (frame) => {
        this.frames.push(frame);
        this.events.push(frame.kind);
        this.onFrame(frame);
      },
    });
    this.link.open(CALL);
  }

  send(frame: FrameToBroker): void {
    this.link.send(frame as RequestFrame);
  }

  async reaches(state: string, times = 1): Promise<this> {
    const count = () => this.events.filter((event) => event === state).length;
    await until(`the link is ${state}`, () => this.state === state && count() >= times);
    return this;
  }
}

/** A connection that sends no heartbeats, and any frames. */
export class RawPeer extends Peer {
  isClosed = false;

  constructor(
    readonly link: Link,
    private readonly linkId: string,
  ) {
    super();
    const assembler = new FrameAssembler(() => {});
    link.open({
      data: (bytes) => {
        assembler.push(bytes);
        for (let frame = assembler.next(); frame !== undefined; frame = assembler.next()) {
          if (isCallBatch(frame)) this.frames.push(...readToClient(frame));
        }
      },
      drained: () => {},
      closed: () => void (this.isClosed = true),
    });
  }

  heartbeat(): void {
    this.link.write(encodeRequest(OpenCalls, 0, { correlationId: 1, clientId: 'raw' }, { linkId: this.linkId }));
  }

  send(frame: FrameToBroker): void {
    const writer = new BatchWriter();
    writeToBroker(writer, frame);
    this.link.write(writer.take());
  }

  async open(): Promise<this> {
    this.heartbeat();
    this.send({ kind: 'open', call: CALL });
    await this.next('opened');
    return this;
  }
}

/** A clock on which the test runs the broker's periodic check of its connections. */
class CheckedClock implements Clock {
  #due: (() => void)[] = [];
  skippedMs = 0;

  readonly nowMs = (): number => nodeClock.nowMs();
  readonly monotonicMs = (): number => nodeClock.monotonicMs() + this.skippedMs;
  readonly after: Clock['after'] = (delayMs, run) => {
    if (delayMs !== CHECK_MS) return nodeClock.after(delayMs, run);
    this.#due.push(run);
    return { cancel: () => void (this.#due = this.#due.filter((other) => other !== run)) };
  };

  check(times: number): void {
    for (let left = times; left > 0; left--) for (const run of this.#due.splice(0)) run();
  }
}

/** Returns functions that start brokers and links. Everything stops after each test. */
export function callFixture() {
  const cleanups: (() => unknown)[] = [];
  let nextId = 0;
  afterEach(async () => {
    for (const cleanup of cleanups.splice(0).toReversed()) await cleanup();
  });
  const onEnd = (cleanup: () => unknown) => void cleanups.push(cleanup);
  const engineOn = async (network: Network, options: KafkaOptions) => {
    const engine = new KafkaEngine(options, { network });
    onEnd(() => engine.close());
    await engine.start();
    return engine;
  };
  const linkOn = async (network: Network, options: KafkaOptions, id = `link-${nextId++}`) =>
    new LinkPeer(await engineOn(network, options), id);
  const start = async (config: Record<string, string> = {}) => {
    const [network, clock, logger] = [new InProcessNetwork(), new CheckedClock(), new RecordingLogger()];
    const settings = { listeners: 'PLAINTEXT://127.0.0.1:9092', ...config };
    const test = await startTestBroker({ network, clock, logger, config: settings });
    onEnd(() => test.stop());
    await newTopic(test, CALL, test.broker.components.config.nodeId);
    const brokers = ['127.0.0.1:9092'];
    const link = (options: Partial<KafkaOptions> = {}, id?: string) => linkOn(network, { brokers, ...options }, id);
    return {
      test,
      clock,
      link,
      up: async (options?: Partial<KafkaOptions>, id?: string) => (await link(options, id)).reaches('up'),
      engine: (options: Partial<KafkaOptions> = {}) => engineOn(network, { brokers, ...options }),
      raw: async (id = `raw-${nextId++}`) => {
        const peer = new RawPeer(await network.connect(ADDRESS), id);
        onEnd(() => peer.link.destroy());
        return peer;
      },
      stats: () => test.broker.components.calls.stats(),
      log: () => logger.lines.map(({ message }) => message).join('\n'),
    };
  };
  return { start, linkOn, onEnd };
}
