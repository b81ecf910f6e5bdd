import {
  type Bus,
  type Call,
  type DeadLetter,
  type Engine,
  type Queue,
  type StreamCall,
  type Topic,
  TrunklineError,
  type UploadCall,
} from '@trunkline/bus';
import { type Clock, type Logger, silentLogger } from '@trunkline/kernel';
import { SeededRandom, VirtualClock, nodeClock } from '@trunkline/platform';
import type { TrunklineModuleOptions } from '../module-options.js';
import { sharedEngine } from '../shared-engine.js';
import { WIRING, type Wiring } from '../wiring.js';
import { Chaos } from './chaos.js';
import { Ledger } from './ledger.js';
import { type SentMessage, Spies } from './spies.js';
import { TestTime } from './test-time.js';
import { WatchedEngine } from './watched-engine.js';

export interface TestBusOptions {
  /**
   * What the buses of the test share instead of the engines of the application: `embedded({ memory: true })` for a real
   * broker in the process. Missing: memory, in a time that the test moves; needs `@trunkline/engine-memory`.
   */
  readonly engine?: Engine;
  /** Of the dice: ids, pauses between attempts, chaos. Default 1. */
  readonly seed?: number;
  /** When the test's time begins; without an engine only. Default: now. */
  readonly startAt?: Date;
  /** The logger of buses whose module sets none. `nestLogger()` shows failures while you debug a test. Default: no logging. */
  readonly logger?: Logger;
}

/** A letter that a test looks at. */
export interface TestDeadLetter<T> extends DeadLetter {
  /** `email.send.workers`. */
  readonly group: string;
  /** Undefined when its bytes cannot be read. */
  readonly payload: T | undefined;
}

/** A test builder of Nest, as far as it is needed. */
interface Overridable<Builder> {
  overrideProvider(token: symbol): { useValue(value: unknown): Builder };
}

const QUIET_DEADLINE_MS = 4_000;

/** The engine, the time and the eyes of a test. Made by {@link createTestBus}. */
export class TestBus {
  readonly spy: Pick<Spies, 'on'>;
  readonly chaos: Pick<Chaos, 'duplicate' | 'delay' | 'refuse' | 'drop' | 'end'>;
  readonly #spies = new Spies();
  readonly #chaos: Chaos;
  readonly #random: SeededRandom;
  readonly #ledger: Ledger;
  readonly #time: TestTime | undefined;
  readonly #buses: Bus[] = [];

  constructor(
    readonly engine: Engine,
    readonly clock: Clock,
    seed: number,
    private readonly logger: Logger = silentLogger,
  ) {
    this.#random = new SeededRandom(seed);
    this.#ledger = new Ledger(clock, clock instanceof VirtualClock);
    this.#chaos = new Chaos(new SeededRandom(seed), clock);
    [this.spy, this.chaos] = [this.#spies, this.#chaos];
    this.#time = clock instanceof VirtualClock ? new TestTime(clock, this.#ledger) : undefined;
  }

  /** Throws `MISUSE` on an engine that lives in real time. */
  get time(): Pick<TestTime, 'nowMs' | 'pass'> {
    if (this.#time !== undefined) return this.#time;
    throw new TrunklineError('MISUSE', `the engine ${this.engine.name} lives in real time; leave it out to move time`);
  }

  /**
   * Every bus of the application gets this test's engine, clock and dice; all else stays as its modules say. Several
   * applications of one test are several services on one broker.
   */
  override<Builder>(builder: Overridable<Builder>): Builder {
    return builder.overrideProvider(WIRING).useValue(this.#wiring());
  }

  /**
   * Resolves when all that was caused is done: nothing is being sent, delivered or handled, no request is open, and no
   * retry is due. Where time stands still, what waits for its time is left out; elsewhere retries are waited for. Delayed
   * jobs and paused handlers never are. Rejects with `TIMED_OUT`, and what is left, after `deadlineMs` (4,000) of real time.
   */
  async quiet({ deadlineMs = QUIET_DEADLINE_MS }: { readonly deadlineMs?: number } = {}): Promise<void> {
    const untilMs = performance.now() + deadlineMs;
    const isQuiet = await this.#ledger.calm(
      () => this.#undone().length === 0,
      () => performance.now() > untilMs,
    );
    if (isQuiet) return;
    const hint = this.#time === undefined ? '' : '; time stands still, pass some if they wait for it';
    throw new TrunklineError('TIMED_OUT', `not quiet after ${deadlineMs} ms: ${this.#undone().join('; ')}${hint}`);
  }

  /** What the buses of this test have sent so far, the oldest first. */
  sent<T, In>(contract: Topic<T, In> | Queue<T, In>): readonly SentMessage<In>[];
  sent<Req, Rep, ReqIn, RepIn>(
    contract: Call<Req, Rep, ReqIn, RepIn> | StreamCall<Req, Rep, ReqIn, RepIn>,
  ): readonly SentMessage<ReqIn>[];
  sent<Req, Part, Rep, ReqIn, PartIn, RepIn>(
    contract: UploadCall<Req, Part, Rep, ReqIn, PartIn, RepIn>,
  ): readonly SentMessage<ReqIn>[];
  sent({ name }: { readonly name: string }): readonly SentMessage<never>[] {
    return this.#spies.sent(name) as readonly SentMessage<never>[];
  }

  /** The dead letters of a topic or queue, of all groups that read it. */
  async deadLetters<T, In>({ name, codec }: Topic<T, In> | Queue<T, In>): Promise<readonly TestDeadLetter<T>[]> {
    const bus = this.#buses.findLast((each) => each.health().state === 'running');
    if (bus === undefined)
      throw new TrunklineError('CLOSED', `dead letters of ${name}: no bus of this test is running`);
    const letters: TestDeadLetter<T>[] = [];
    for (const group of this.#ledger.groupsOf(name)) {
      for await (const letter of bus.deadLetters(group).list()) {
        const payload = await readable(async () =>
          letter.value === null ? undefined : await codec.decode(letter.value),
        );
        letters.push({ ...letter, group, payload });
      }
    }
    return letters;
  }

  #undone(): readonly string[] {
    const open = this.#buses.flatMap((bus) => {
      const { state, pendingRequests, openStreams } = bus.health();
      if (state === 'closed' || pendingRequests + openStreams === 0) return [];
      return [`${bus.service}: ${pendingRequests} requests and ${openStreams} streams are open`];
    });
    return [...this.#ledger.undone(), ...open];
  }

  /** What an application of the test gets. */
  #wiring(): Wiring {
    let open = 0;
    const opened = (by: 1 | -1): void => void (open += by);
    return {
      options: (given) =>
        this.#options(given, new WatchedEngine(sharedEngine(this.engine), this.#ledger, this.#chaos, opened)),
      made: (bus) => void this.#buses.push(bus),
      handler: (run, found) => this.#spies.handler(run, found),
      closing: () => void this.#time?.goOnWhile(() => open > 0),
      unserved: () => {}, // Who tests handlers starts no server.
    };
  }

  #options(given: TrunklineModuleOptions, engine: Engine): TrunklineModuleOptions {
    const sendInterceptors = [...(given.sendInterceptors ?? []), this.#spies.sender];
    const logger = given.logger ?? this.logger;
    return { ...given, engine, clock: this.clock, random: this.#random, logger, sendInterceptors };
  }
}

async function readable<T>(read: () => Promise<T>): Promise<T | undefined> {
  try {
    return await read();
  } catch {
    return undefined;
  }
}

/**
 * A world for the buses of one test: `override` puts an application into it.
 *
 * ```ts
 * const bus = await createTestBus();
 * const app = await bus.override(Test.createTestingModule({ imports: [AppModule] })).compile();
 * ```
 */
export async function createTestBus({ engine, seed = 1, startAt, logger }: TestBusOptions = {}): Promise<TestBus> {
  if (engine !== undefined) {
    // Jest and Vitest mark their fake timer functions with this property.
    if ('clock' in setTimeout) {
      const remedy = 'turn fake timers off, or leave out the engine and move time with bus.time.pass()';
      throw new TrunklineError('MISUSE', `createTestBus: the ${engine.name} engine needs real timers; ${remedy}`);
    }
    if (startAt === undefined) return new TestBus(engine, nodeClock, seed, logger);
    throw new TrunklineError('MISUSE', `startAt: the engine ${engine.name} lives in real time; leave one of them out`);
  }
  const clock = new VirtualClock(startAt?.getTime() ?? nodeClock.nowMs());
  const { memory } = await import('@trunkline/engine-memory');
  return new TestBus(memory({ clock }), clock, seed, logger);
}
