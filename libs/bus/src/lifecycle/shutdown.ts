import type { HandlerConsumer } from '../consume/handler-consumer.js';
import type { BusContext } from '../core/context.js';
import { DEFAULT_DRAIN_MS } from '../core/options/run-times.js';
import type { TopicDiscovery } from '../topics/topic-discovery.js';

/** The last shutdown hook may have waited for a run's work, so the run gets this long to return. */
const RUNS_SETTLE_MS = 1_000;

/** The phases in their order. Only a graceful shutdown has `handlersStopped`, and it may run more than once. */
type Phase = 'handlersStopped' | 'stopTakingWork' | 'finishRuns' | 'flush' | 'close';
/** `drainMs` is the time that remains for runs and calls. */
type Step = (drainMs: number) => unknown;

/** Stops the handlers of a bus, runs the steps that its components have registered, and closes the engine. */
export class Shutdown {
  readonly #steps: { readonly phase: Phase; readonly step: Step }[] = [];
  /** The handlers that `stopHandlers` has removed from `consumers`. They may still have runs. */
  readonly #stopped = new Set<HandlerConsumer>();
  #stopping: Promise<unknown> | undefined;

  constructor(
    private readonly deps: Pick<BusContext, 'engine' | 'clock' | 'logger'>,
    private readonly consumers: ReadonlyMap<string, HandlerConsumer>,
    private readonly discovery: TopicDiscovery,
  ) {}

  /** The steps of a phase run one after another, in the order in which they were added. */
  add(phase: Phase, step: Step): void {
    this.#steps.push({ phase, step });
  }

  async stopHandlers(drainMs: number | undefined): Promise<void> {
    this.deps.engine.capabilities.shutdownStarted?.();
    const handlers = [...this.consumers.values()].filter(({ spec }) => spec.isTable !== true);
    for (const handler of handlers) this.#stopped.add(handler);
    this.#stopping = Promise.allSettled([
      this.#stopping,
      ...handlers.map((handler) => handler.stop(drainMs)),
      ...this.discovery.subscribers.map((pattern) => pattern.close(drainMs)),
    ]);
    await this.#stopping;
    await this.#runPhase('handlersStopped');
  }

  warnOfRunningHandlers(): void {
    for (const { name, running } of this.#stopped) {
      if (running.size === 0) continue;
      const advice = "raise drainMs, and the platform's grace period, to let it finish first";
      this.deps.logger.warn(`${name}: still running as the shutdown hooks start; ${advice}`, { runs: running.size });
    }
  }

  /** Gives up the runs of the stopped handlers after `drainMs`. */
  closeStopped(drainMs: number): Promise<unknown> {
    return Promise.allSettled([...this.#stopped].map((handler) => handler.close(drainMs)));
  }

  /** Like `run`, but each run has its own `drainMs`, and is not waited for twice. */
  runGracefully(startEnded: Promise<unknown>, drainMs: number | undefined): Promise<void> {
    const stopped = startEnded.then(async () => {
      await this.stopHandlers(drainMs);
      await this.closeStopped(Math.min(drainMs ?? Infinity, RUNS_SETTLE_MS));
    });
    // `Infinity` is for handlers. A stream that this process reads might never end.
    return this.run(stopped, drainMs === undefined || drainMs === Infinity ? DEFAULT_DRAIN_MS : drainMs);
  }

  /** Waits at most `drainMs` for handlers and callers, and then for the messages that they sent. */
  async run(startEnded: Promise<unknown>, drainMs: number): Promise<void> {
    const { engine, clock } = this.deps;
    await Promise.all([this.#runPhase('stopTakingWork'), startEnded]);
    engine.capabilities.shutdownStarted?.();
    const untilMs = clock.monotonicMs() + drainMs;
    const handlers = [...this.consumers.values(), ...this.discovery.subscribers, ...this.#stopped];
    try {
      await Promise.allSettled([...handlers.map((each) => each.close(drainMs)), this.#runPhase('finishRuns', untilMs)]);
      await this.#runPhase('flush', untilMs);
    } finally {
      await this.#runPhase('close');
      await engine.close();
    }
  }

  async #runPhase(name: Phase, untilMs = 0): Promise<void> {
    for (const { phase, step } of this.#steps)
      if (phase === name) await step(Math.max(0, untilMs - this.deps.clock.monotonicMs()));
  }
}
