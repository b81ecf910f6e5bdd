import type { Components } from '../components.js';
import { waitAtMost } from '../core/waiting.js';
import type { Shutdown } from './shutdown.js';

/** Sends that are in flight get at least this long to be acknowledged, even after the deadline has passed. */
const SENDS_SETTLE_MS = 5_000;

interface Features extends Record<'pauses' | 'losses' | 'announcer', { close(): unknown }> {
  readonly checks: readonly { start(): void; close?(): void }[];
  readonly tasks: { stop(): Promise<void> };
  readonly jobs: { close(): void; endWatches(): void };
  /** The caller's side of requests and streams. */
  readonly callers: readonly { idle(): Promise<void>; close(): void }[];
}

/** Registers the step of each component in its phase of the shutdown. */
export function addShutdownSteps(shutdown: Shutdown, components: Components, features: Features): void {
  const { clock, stores, logStore, cancellations, inbox, drainInbox, routes } = components;
  const { checks, tasks, jobs, callers, pauses, losses, announcer } = features;
  const flush = (step: () => Promise<unknown>): void =>
    shutdown.add('flush', (drainMs) => waitAtMost(clock, Math.max(drainMs, SENDS_SETTLE_MS), step()));
  let tasksStopped = Promise.resolve();
  let wereBuilt = false;

  // An HTTP server closes only after its streams of events have ended.
  shutdown.add('handlersStopped', () => jobs.endWatches());
  shutdown.add('stopTakingWork', () => void (tasksStopped = tasks.stop()));
  for (const each of [components.leftovers, ...checks]) shutdown.add('finishRuns', () => each.close?.());
  shutdown.add('finishRuns', (drainMs) => components.delays.close(drainMs));

  flush(() => sendsBuilt(components).then(() => (wereBuilt = true)));
  shutdown.add('flush', async (drainMs) => {
    await waitAtMost(clock, drainMs, Promise.all(callers.map((each) => each.idle())));
    for (const each of callers) each.close();
  });
  flush(async () => {
    await stores.idle();
    if (wereBuilt) await sendsBuilt(components); // A job that waited for its queue's store is built only now.
    await logStore.tracked.idle();
  });
  flush(() => components.failures.drain());
  const readers = new Set([jobs, cancellations, pauses, inbox, drainInbox, routes, logStore.tracked, losses]);
  shutdown.add('flush', () => Promise.allSettled([...readers].map((each) => each.close())));
  flush(() => components.batcher.idle());
  shutdown.add('flush', () => waitAtMost(clock, SENDS_SETTLE_MS, tasksStopped));

  for (const each of [components.journal, announcer, components.peerKinds]) shutdown.add('close', () => each?.close());
}

/** Resolves when no send waits for its channel, its validator or the claim store. */
async function sendsBuilt({ sender, validator, claimOrder }: Components): Promise<void> {
  await sender.channelsCreated();
  await validator?.idle();
  await claimOrder.idle();
}
