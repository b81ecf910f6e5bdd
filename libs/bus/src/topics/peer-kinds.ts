import { lacksFeature } from '../compat/aliases/missing-features.js';
import type { BusContext } from '../core/context.js';
import type { Subscription } from '../core/engine.js';
import { engineFor } from '../core/engine-roles.js';
import { TrunklineError } from '../core/errors/error.js';
import { waitAtMost } from '../core/waiting.js';
import { readHistory } from '../engine-kit/read-history.js';
import { type TelemetrySettings, idleIntervalMs } from '../telemetry/telemetry-options.js';
import { AnnouncedKinds, silenceMs } from './announced-kinds.js';

/** How long events wait for the first read of the announcements. */
const FIRST_READ_MS = 5_000;
const UNAVAILABLE_RETRY_MS = 5_000;
/** Missing rights or topics need an operator, and every attempt adds a line to the broker's audit log. */
const REJECTED_RETRY_MS = 300_000;

interface PeerDependencies extends Pick<BusContext, 'engine' | 'clock' | 'logger' | 'shared' | 'instance' | 'limits'> {
  readonly telemetry: TelemetrySettings;
}

/** Reads the announcements for {@link AnnouncedKinds}. A process that has a handler for every event reads none. */
export class PeerKinds {
  readonly announced: AnnouncedKinds;
  /** The longest time between two announcements of this process. */
  readonly #intervalMs: number;
  readonly #closed = new AbortController();
  #subscription: Subscription | undefined;
  #firstRead: Promise<void> | undefined;
  /** When it may try to subscribe. It is Infinity while it is subscribed, or if announcements are off. */
  #dueMs: number;
  #hasFailed = false;

  constructor(private readonly deps: PeerDependencies) {
    const { announcements } = deps.telemetry;
    this.#intervalMs = announcements === undefined ? 0 : idleIntervalMs(announcements.intervalMs);
    this.#dueMs = announcements === undefined ? Infinity : -Infinity;
    this.announced = new AnnouncedKinds({ instance: deps.instance, intervalMs: this.#intervalMs });
  }

  get isReading(): boolean {
    return this.#subscription !== undefined;
  }

  /** Starts reading if necessary. Returns a promise only during the first read, and that never rejects. */
  open(): Promise<void> | undefined {
    const { clock } = this.deps;
    if (this.#dueMs === Infinity || clock.monotonicMs() < this.#dueMs || this.#closed.signal.aborted)
      return this.#firstRead;
    this.#dueMs = Infinity;
    const reading = this.#read().catch((reason: unknown) => this.#failed(reason));
    if (this.#hasFailed) return undefined;
    this.#firstRead = waitAtMost(clock, FIRST_READ_MS, reading).then(() => (this.#firstRead = undefined));
    return this.#firstRead;
  }

  close(): void {
    this.#closed.abort();
    this.#unsubscribe();
  }

  async #read(): Promise<void> {
    const { engine, clock, shared, limits } = this.deps;
    const { channel } = shared.announcements;
    await engine.ensure([shared.announcements]);
    if ((await engineFor(engine, 'topics').capabilities.isReadDenied?.(channel)) === true)
      throw new TrunklineError('ENGINE_REFUSED', 'Read is not allowed; grant what "trunkline plan" lists as optional');
    const options = { order: 'partition', concurrency: 1, from: 'latest', isQuiet: true, paused: true } as const;
    this.#subscription = await engine.subscribe(
      { ...options, channels: [channel], mode: { kind: 'broadcast' } },
      async ({ value }) => this.announced.add(value, clock.nowMs()),
    );
    if (this.#closed.signal.aborted) return this.#unsubscribe();
    if (!lacksFeature(engine, 'replay')) {
      // After a rollback, this process may inherit events that wait for an instance which stopped before it started.
      const timeMs = Math.max(0, clock.nowMs() - 2 * (limits.unhandledKindWaitMs + silenceMs(this.#intervalMs)));
      for await (const each of readHistory(this.deps, channel, { since: { timeMs } }, this.#closed.signal))
        this.announced.add(each.value, Math.min(each.timestampMs, clock.nowMs()));
    }
    this.#subscription?.resume();
  }

  #unsubscribe(): void {
    this.#subscription?.close(0).catch(() => {});
    this.#subscription = undefined;
  }

  #failed(reason: unknown): void {
    const { clock, logger, shared } = this.deps;
    const error = TrunklineError.from(reason, 'ENGINE_UNAVAILABLE');
    this.#unsubscribe();
    this.#dueMs = clock.monotonicMs() + (error.retriable ? UNAVAILABLE_RETRY_MS : REJECTED_RETRY_MS);
    if (this.#hasFailed || this.#closed.signal.aborted) return;
    this.#hasFailed = true;
    const effect = 'so deploy the handler of a new kind before another service publishes that kind';
    logger.info(`cannot read ${shared.announcements.channel}, ${effect}`, { error: error.message });
  }
}
