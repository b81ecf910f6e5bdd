import { type Clock, type LogFields, type Logger, invariant } from '@trunkline/kernel';
import { SimRandom } from '@trunkline/test-support';

/** The lifetime of one process. Events that were scheduled for it are dropped once it has ended. */
export class Lifetime {
  #alive = true;
  #end: () => void = () => {};
  /** Resolves when the lifetime ends. */
  readonly ended = new Promise<void>((resolve) => (this.#end = resolve));

  get alive(): boolean {
    return this.#alive;
  }

  end(): void {
    this.#alive = false;
    this.#end();
  }
}

interface ScheduledEvent {
  dueUs: number;
  readonly tiebreak: number;
  readonly order: number;
  readonly label: string;
  readonly lifetime: Lifetime;
  readonly run: () => void;
  cancelled: boolean;
}

const WALL_START_MS = 1_700_000_000_000;
/** The number of trace lines that are kept. */
const TRACE_LINES_MAX = 100_000;

/** The virtual clock, random source and event queue of one run. The seed determines all of them. */
export class Simulator {
  readonly random: SimRandom;
  readonly #events: ScheduledEvent[] = [];
  /** Events that became due for suspended processes. */
  readonly #suspended = new Map<Lifetime, ScheduledEvent[]>();
  readonly #lines: { readonly atMs: number; readonly line: string | (() => string) }[] = [];
  #nowUs = 0;
  #order = 0;
  #wallOffsetMs = 0;
  /** How often each named fault took effect. */
  readonly injected: Record<string, number> = {};
  /** Every line that the product logged at level warn or error, with its fields. */
  readonly warnings: string[] = [];
  #hash = 0x811c9dc5;
  /** The number of events that have run. */
  steps = 0;
  /** Called after each event and the promise callbacks that it triggered. */
  onEvent: () => void = () => {};

  /** Violations found by checks that belong to no single workload. */
  readonly violations: string[] = [];

  constructor(readonly seed: number) {
    this.random = new SimRandom(seed);
  }

  get nowMs(): number {
    return this.#nowUs / 1000;
  }

  /** A hash of every event, its time and its order. Two runs with the same hash were identical. */
  get hash(): string {
    return (this.#hash >>> 0).toString(16).padStart(8, '0');
  }

  /** The most recent trace lines. */
  get lines(): readonly string[] {
    return this.#lines.map(({ atMs, line }) => `${atMs.toFixed(3)} ${typeof line === 'string' ? line : line()}`);
  }

  trace(line: string): void {
    this.#hash = Math.imul(this.#hash ^ this.#nowUs, 0x01000193);
    for (let at = 0; at < line.length; at++) this.#hash = Math.imul(this.#hash ^ line.charCodeAt(at), 0x01000193);
    this.#appendLine(line);
  }

  /** Returns a logger that writes to the trace. Log lines do not affect a run, so they are not part of the hash. */
  loggerOf(source: string): Logger {
    const at =
      (level: string) =>
      (message: string, fields?: LogFields): void =>
        this.#appendLine(() => `${source} ${level} ${message} ${fields === undefined ? '' : JSON.stringify(fields)}`);
    const warningAt =
      (level: string) =>
      (message: string, fields?: LogFields): void => {
        this.warnings.push(`${message} ${JSON.stringify(fields ?? {})}`);
        at(level)(message, fields);
      };
    return { debug: at('debug'), info: at('info'), warn: warningAt('warn'), error: warningAt('error') };
  }

  /** Whether one of the {@link warnings} from index `since` on contains `text`. */
  hasWarning(text: string, since: number): boolean {
    return this.warnings.slice(since).some((line) => line.includes(text));
  }

  /** Counts a fault that took effect, and adds it to the trace. */
  recordFault(name: string, detail: string): void {
    this.injected[name] = (this.injected[name] ?? 0) + 1;
    this.trace(`${name}: ${detail}`);
  }

  /** Moves every wall clock forward. Monotonic clocks and timers are not affected. */
  advanceWallClock(ms: number): void {
    this.#wallOffsetMs += ms;
  }

  #appendLine(line: string | (() => string)): void {
    this.#lines.push({ atMs: this.nowMs, line });
    if (this.#lines.length > 2 * TRACE_LINES_MAX) this.#lines.splice(0, TRACE_LINES_MAX);
  }

  /** Calls `run` after `delayUs`. Events that are due at the same time run in random order. */
  schedule(delayUs: number, label: string, lifetime: Lifetime, run: () => void): ScheduledEvent {
    const dueUs = this.#nowUs + Math.max(0, Math.ceil(delayUs));
    const event = {
      dueUs,
      tiebreak: this.random.below(1 << 20),
      order: this.#order++,
      label,
      lifetime,
      run,
      cancelled: false,
    };
    this.#push(event);
    return event;
  }

  /** Resolves after `delayUs`, or never if the lifetime ends first. */
  pause(delayUs: number, label: string, lifetime: Lifetime): Promise<void> {
    return new Promise((resolve) => void this.schedule(delayUs, label, lifetime, resolve));
  }

  /** Suspends a process. Its events wait until {@link resume} is called, but its clock keeps running. */
  suspend(lifetime: Lifetime): void {
    if (!this.#suspended.has(lifetime)) this.#suspended.set(lifetime, []);
  }

  /** Resumes a process, which then runs every event that became due meanwhile. */
  resume(lifetime: Lifetime): void {
    const deferred = this.#suspended.get(lifetime) ?? [];
    this.#suspended.delete(lifetime);
    for (const event of deferred) {
      event.dueUs = this.#nowUs;
      this.#push(event);
    }
  }

  /** Returns a process's clock. `rate` is its speed relative to virtual time. */
  clockOf(lifetime: Lifetime, rate = 1): Clock {
    return {
      nowMs: () => WALL_START_MS + this.#wallOffsetMs + Math.floor(this.nowMs * rate),
      monotonicMs: () => this.nowMs * rate,
      after: (delayMs, run) => {
        const event = this.schedule((delayMs * 1000) / rate, 'timer', lifetime, run);
        return { cancel: () => void (event.cancelled = true) };
      },
    };
  }

  /** The virtual time at which a clock of this rate shows `wallMs`. */
  timeOf(wallMs: number, rate: number): number {
    return (wallMs - WALL_START_MS - this.#wallOffsetMs) / rate;
  }

  /** Advances virtual time by `ms`. */
  async run(ms: number): Promise<void> {
    const untilUs = this.#nowUs + ms * 1000;
    await flushMicrotasks(); // Lets pending promise callbacks schedule their events before time advances.
    while (await this.#next(untilUs));
    this.#nowUs = Math.max(this.#nowUs, untilUs);
  }

  /**
   * Advances time until the promise settles. Rejects with {@link SimTimeoutError} if that takes more than `limitMs`.
   */
  async settle<T>(what: string, promise: Promise<T>, limitMs: number): Promise<T> {
    let settled = false;
    const tracked = promise.finally(() => (settled = true));
    tracked.catch(() => {}); // The caller gets the rejection from `promise` itself.
    await flushMicrotasks();
    const untilUs = this.#nowUs + limitMs * 1000;
    while (!settled)
      if (!(await this.#next(untilUs))) throw new SimTimeoutError(`${what} took more than ${limitMs} virtual ms`);
    return promise;
  }

  /** Adds an event to the min-heap. */
  #push(event: ScheduledEvent): void {
    const events = this.#events;
    let at = events.length;
    for (let parent = (at - 1) >> 1; at > 0 && isLater(events[parent]!, event); parent = (at - 1) >> 1) {
      events[at] = events[parent]!;
      at = parent;
    }
    events[at] = event;
  }

  /** Removes the earliest event from the min-heap. */
  #pop(): void {
    const events = this.#events;
    const last = events.pop()!;
    if (events.length === 0) return;
    let at = 0;
    for (let child = 1; child < events.length; child = 2 * at + 1) {
      if (child + 1 < events.length && isLater(events[child]!, events[child + 1]!)) child += 1;
      if (!isLater(last, events[child]!)) break;
      events[at] = events[child]!;
      at = child;
    }
    events[at] = last;
  }

  /** Runs the next event and the promise callbacks that it triggers. Returns false if none is due by `untilUs`. */
  async #next(untilUs: number): Promise<boolean> {
    for (;;) {
      const event = this.#events[0];
      if (event === undefined || event.dueUs > untilUs) return false;
      this.#pop();
      if (event.cancelled || !event.lifetime.alive) continue;
      const deferred = this.#suspended.get(event.lifetime);
      if (deferred !== undefined) {
        deferred.push(event);
        continue;
      }
      invariant(event.dueUs >= this.#nowUs, 'virtual time never decreases');
      this.#nowUs = event.dueUs;
      this.steps += 1;
      this.trace(event.label);
      event.run();
      await flushMicrotasks();
      this.onEvent();
      return true;
    }
  }
}

/** An operation did not finish within its limit of virtual time. */
export class SimTimeoutError extends Error {}

function isLater(event: ScheduledEvent, other: ScheduledEvent): boolean {
  if (event.dueUs !== other.dueUs) return event.dueUs > other.dueUs;
  if (event.tiebreak !== other.tiebreak) return event.tiebreak > other.tiebreak;
  return event.order > other.order;
}

/** Waits for the next tick of the real event loop, by which time all pending promise callbacks have run. */
function flushMicrotasks(): Promise<void> {
  return new Promise((resolve) => void setImmediate(resolve));
}
