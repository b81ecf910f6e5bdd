import type { Components } from '../components.js';
import { waitAtMost } from '../../core/waiting.js';
import type { Shutdown } from './shutdown.js';

/** A closing bus accepts sends for at least this long, while others are in flight. */
const ACCEPTS_SENDS_MS = 5_000;
/** The wait for responses leaves this much of the deadline to the steps after it. */
const AFTER_CALLS_MS = 1_000;

interface Features extends Record<'pauses' | 'losses' | 'announcer', { close(): unknown }> {
  readonly checks: readonly { start(): void; close?(): void }[];
  readonly tasks: { stop(): Promise<void> };
  readonly jobs: { close(): void; endWatches(): void; failPending(): void };
  /** The caller's side of requests and streams. */
  readonly callers: readonly { idle(): Promise<void>; close(): void; failPending(): void }[];
}

/** Registers the step of each component in its phase of the shutdown. */
export function addShutdownSteps(shutdown: Shutdown, components: Components, features: Features): void {
  const { clock, stores, logStore, cancellations, inbox, drainInbox, routes } = components;
  const { checks, tasks, jobs, callers, pauses, losses, announcer } = features;
  const { sendQueues, validator, claimOrder, shutdownDeadline: deadline } = components;
  const asPending = (work: Promise<unknown>): Promise<unknown> => work.finally(deadline.addPending(() => true));
  let tasksStopped = Promise.resolve();

  // An HTTP server closes only after its streams of events have ended.
  shutdown.add('handlersStopped', () => jobs.endWatches());
  for (const each of [jobs, ...callers]) shutdown.add('outage', () => each.failPending());
  shutdown.add('stopTakingWork', () => void (tasksStopped = tasks.stop()));
  for (const each of [components.leftovers, ...checks]) shutdown.add('finishRuns', () => each.close?.());
  shutdown.add('finishRuns', (drainMs) => components.delays.close(drainMs));

  shutdown.add('flush', (drainMs) => {
    const responded = async (): Promise<void> => {
      for (const each of [validator, claimOrder, ...callers]) await each?.idle();
    };
    return deadline.wait(shutdown.whileResponding(asPending(waitAtMost(clock, drainMs, responded()))), AFTER_CALLS_MS);
  });
  for (const each of callers) shutdown.add('flush', () => each.close());
  shutdown.add('flush', (drainMs) => shutdown.sends.flush(Math.max(drainMs, ACCEPTS_SENDS_MS)));
  for (const each of [stores, logStore.tracked]) shutdown.add('flush', () => each.idle());
  shutdown.add('flush', () => asPending(components.failures.drain()));
  const readers = new Set([jobs, cancellations, pauses, inbox, drainInbox, routes, logStore.tracked, losses]);
  shutdown.add('flush', () => Promise.allSettled([...readers].map((each) => each.close())));
  shutdown.add('flush', () => components.batcher.idle());
  shutdown.add('flush', () => tasksStopped);

  for (const each of [sendQueues, components.journal, announcer, components.peerKinds])
    shutdown.add('close', () => each?.close());
}
