import type { HandlerConsumer } from '../../pipeline/consume/handler-consumer.js';
import { DEFAULT_DRAIN_MS, SHUTDOWN_WAIT_MS } from '../../core/options/run-times.js';
import { FLUSH_MS } from '../../core/lifetime/shutdown-deadline.js';
import { waitAtMost } from '../../core/waiting.js';
import type { TopicDiscovery } from '../../topics/topic-discovery.js';
import { GivenUpLog } from './given-up-log.js';
import { LastSends, type ShutdownDependencies } from './last-sends.js';
import { extendWhileResponding, probeServers, watchForOutage } from './outage-watch.js';

/** The last shutdown hook may have waited for a run's work, so the run gets this long to return. */
const RUNS_SETTLE_MS = 1_000;
/** Lets the timers of the runs fire before the wait for them ends. */
const RUNS_LATE_MS = 50;
/** A longer wait for handlers is logged. */
const QUIET_WAIT_MS = 1_000;

/**
 * The phases in their order. Only a graceful shutdown has `handlersStopped`, and it may run more than once. `outage` runs
 * beside the others, from the deadline on, while a server is unreachable.
 */
type Phase = 'handlersStopped' | 'stopTakingWork' | 'finishRuns' | 'flush' | 'close' | 'outage';
/** `drainMs` is the time that remains for runs and calls. */
type Step = (drainMs: number) => unknown;

/** Stops the handlers of a bus, runs the steps that its components have registered, and closes the engine. */
export class Shutdown {
  readonly sends: LastSends;
  readonly #operationsLog: GivenUpLog;
  readonly #steps: { readonly phase: Phase; readonly step: Step }[] = [];
  /** The handlers that `stopHandlers` has removed from `consumers`. They may still have runs. */
  readonly #stopped = new Set<HandlerConsumer>();
  /** Handlers that were closed with runs, possibly before the shutdown. */
  #closing: HandlerConsumer[] = [];
  #stopping: Promise<unknown> | undefined;
  /** Until this time, the runs of the stopped handlers count as pending. */
  #runsUntilMs = 0;
  #stopWatching: (() => void) | undefined;

  constructor(
    private readonly deps: ShutdownDependencies,
    private readonly consumers: ReadonlyMap<string, HandlerConsumer>,
    private readonly discovery: TopicDiscovery,
  ) {
    this.sends = new LastSends(deps);
    this.#operationsLog = new GivenUpLog(deps, 'shutdown gave up operations at its deadline', [
      'operations',
      'subjects',
    ]);
    deps.shutdownDeadline.addPending(() => this.#closing.some(hasRuns));
    deps.shutdownDeadline.addPending(
      () =>
        deps.clock.monotonicMs() < this.#runsUntilMs &&
        [...this.#stopped].some((handler) => handler.running.size > 0 || handler.health().inFlight > 0),
    );
  }

  /** The steps of a phase run one after another, in the order in which they were added. */
  add(phase: Phase, step: Step): void {
    this.#steps.push({ phase, step });
  }

  handlerClosing(handler: HandlerConsumer): void {
    this.#closing = [...this.#closing, handler].filter(hasRuns);
    handler.onRunEnded(() => {
      if (handler.running.size === 0) this.#closing = this.#closing.filter((each) => each !== handler);
    });
  }

  async stopHandlers(drainMs: number | undefined): Promise<void> {
    this.#start(drainMs);
    const handlers = [...this.consumers.values()].filter(({ spec }) => spec.isTable !== true);
    for (const handler of handlers) {
      this.#stopped.add(handler);
      for (const message of handler.running) this.#allowRuns(message.drainMs ?? drainMs ?? SHUTDOWN_WAIT_MS);
    }
    this.#stopping = Promise.allSettled([
      this.#stopping,
      ...handlers.map((handler) => handler.stop(drainMs)),
      ...this.discovery.subscribers.map((pattern) => pattern.close(drainMs)),
    ]);
    await this.deps.shutdownDeadline.wait(this.#stopping, FLUSH_MS - RUNS_LATE_MS);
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
    this.#allowRuns(drainMs);
    return this.#closeStopped(drainMs);
  }

  /** Like `run`, but each run has its own `drainMs`, and is not waited for twice. */
  async runGracefully(startEnded: Promise<unknown>, drainMs: number | undefined): Promise<void> {
    const { shutdownDeadline: deadline } = this.deps;
    await this.#stopTakingWork(startEnded, drainMs);
    await this.stopHandlers(drainMs);
    deadline.extendForFlush();
    const settleMs = Math.min(drainMs ?? Infinity, RUNS_SETTLE_MS);
    this.#runsUntilMs = this.deps.clock.monotonicMs() + settleMs;
    await deadline.wait(this.#closeStopped(settleMs));
    // `Infinity` is for handlers. A stream that this process reads might never end.
    await this.#finish(drainMs === undefined || drainMs === Infinity ? DEFAULT_DRAIN_MS : drainMs);
  }

  /** Waits at most `drainMs` for handlers and callers, and until the deadline for sends and acknowledgements. */
  async run(startEnded: Promise<unknown>, drainMs: number): Promise<void> {
    await this.#stopTakingWork(startEnded, drainMs);
    this.#allowRuns(drainMs);
    await this.#finish(drainMs);
  }

  /** For a bus that closes without having started. */
  skip(): void {
    this.deps.shutdownDeadline.end();
    this.#stopWatching?.();
  }

  /** Lets `step` pass the deadline while `isPending` holds and the servers respond. */
  whileResponding<T>(step: Promise<T>, isPending?: () => boolean): Promise<T> {
    void extendWhileResponding(this.deps.shutdownDeadline, step, this.deps, isPending);
    return step;
  }

  #start(drainMs: number | undefined): void {
    this.deps.engine.capabilities.shutdownStarted?.();
    if (this.#stopWatching !== undefined) return;
    this.deps.shutdownDeadline.start();
    this.#allowRuns(drainMs ?? SHUTDOWN_WAIT_MS);
    const flushed = new Promise<void>((resolve) => (this.#stopWatching = resolve));
    void this.#watchServers(flushed);
    void this.sends.enforceTimeout(flushed);
    void waitAtMost(this.deps.clock, QUIET_WAIT_MS, flushed).then((hasEnded) => hasEnded || this.#logAwaitedHandlers());
  }

  #logAwaitedHandlers(): void {
    const awaited = [...new Set([...this.#stopped, ...this.#closing])].filter(hasRuns);
    const names = awaited.map(({ name, running }) => `${name} (${running.size} running)`);
    if (names.length > 0) this.deps.logger.info(`Shutdown is waiting for ${names.join(', ')}`);
  }

  async #watchServers(flushed: Promise<void>): Promise<void> {
    const { engine, service, shutdownDeadline: deadline } = this.deps;
    const probe = (): Promise<unknown> => probeServers(engine, service);
    await watchForOutage(deadline, flushed, probe, () => {
      void this.#runPhase('outage');
      this.sends.giveUp();
      this.#giveUpOperations();
      return true;
    });
    this.#flushLogs();
  }

  #giveUpOperations(): void {
    const detail = 'the shutdown reached its deadline; the operation may or may not have taken effect';
    const subjects = this.deps.operations.failAll(detail);
    this.#operationsLog.add(subjects.length, subjects);
  }

  #flushLogs(): void {
    for (const log of [this.sends.log, this.#operationsLog]) log.flush();
  }

  #allowRuns(drainMs: number): void {
    this.#runsUntilMs = Math.max(this.#runsUntilMs, this.deps.clock.monotonicMs() + drainMs);
    this.deps.shutdownDeadline.extend(drainMs);
  }

  #closeStopped(drainMs: number): Promise<unknown> {
    return Promise.allSettled([...this.#stopped].map((handler) => handler.close(drainMs)));
  }

  async #stopTakingWork(startEnded: Promise<unknown>, drainMs: number | undefined): Promise<void> {
    this.#start(drainMs);
    await Promise.all([this.#runPhase('stopTakingWork'), this.deps.shutdownDeadline.wait(startEnded)]);
  }

  async #finish(drainMs: number): Promise<void> {
    const { engine, clock, shutdownDeadline: deadline } = this.deps;
    const untilMs = clock.monotonicMs() + drainMs;
    for (const handler of this.consumers.values()) this.#stopped.add(handler);
    const closed = [this.#closeStopped(drainMs), ...this.discovery.subscribers.map((each) => each.close(drainMs))];
    await Promise.all([
      deadline.wait(Promise.allSettled([this.#stopping, ...closed])),
      this.#runPhase('finishRuns', untilMs),
    ]);
    const isSending = (): boolean =>
      this.sends.areWaiting && clock.monotonicMs() < untilMs + deadline.deliveryTimeoutMs;
    await this.whileResponding(this.#runPhase('flush', untilMs), isSending);
    this.#stopWatching?.();
    if (deadline.remainingMs <= 0) this.sends.giveUp({ isLast: true });
    this.#flushLogs();
    await this.#runPhase('close');
    await deadline.close(engine).finally(() => deadline.end());
  }

  /** Steps also start after the deadline, because they stop their timers. */
  async #runPhase(name: Phase, untilMs = 0): Promise<void> {
    const { clock, shutdownDeadline: deadline } = this.deps;
    for (const { phase, step } of this.#steps) {
      if (phase !== name) continue;
      const run = async (): Promise<unknown> => await step(Math.max(0, untilMs - clock.monotonicMs()));
      await deadline.wait(run());
    }
  }
}

function hasRuns({ running }: HandlerConsumer): boolean {
  return [...running].some(({ isAbandoned }) => !isAbandoned);
}
