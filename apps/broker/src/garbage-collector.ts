import { setFlagsFromString } from 'node:v8';
import type { Broker } from '@trunkline/broker';

/** How far the heap may grow between full collections, and whether the young generation may grow. */
const FAST = ['--heap-growing-percent=200', '--semi-space-growth-factor=2'];
const FRUGAL = ['--heap-growing-percent=20', '--semi-space-growth-factor=1'];
/** The job store's arrays count as heap, but cost a collection nothing. A fifth of them would be 40 MB of garbage. */
const MINIMAL = ['--heap-growing-percent=5', '--semi-space-growth-factor=1'];
const LARGE_BACKLOG = 50_000;
const HUGE_BACKLOG = 200_000;
const CHECK_MS = 250;
const IS_TESTED_VERSION = process.versions.node.startsWith('24.');
let current = FAST;

/**
 * Tunes V8's garbage collector for socket buffers, which live outside the heap. By default they count against the limit
 * of our small heap, which triggers a full collection for every 25 MB received and costs a busy broker a fifth of its
 * time. V8 also grows a small heap only a little between full collections. With a limit of three times the live size,
 * young-generation collections free the buffers first. V8 flags are not stable, so they are set only on the Node version
 * on which they were tested.
 *
 * Call it after startup: once a flag has changed, V8 rejects the cached code of every module that is loaded later,
 * including Node's own.
 */
export function tuneGarbageCollector(): void {
  setFlags(['--external-memory-accounted-in-global-limit', ...current]);
}

/**
 * Collects sooner while many jobs wait. Their index and caches are then full, and three times that would take the
 * broker past 350 MB. It is not the default, because it slows a produce at full speed by a quarter.
 */
export function saveMemoryDuringBacklogs(broker: Broker): void {
  setInterval(() => {
    const { shares, jobs } = broker.components;
    const waiting = shares.extension?.counts.backlog ?? 0;
    const stored = jobs.backlog;
    const wanted = stored >= HUGE_BACKLOG ? MINIMAL : waiting + stored >= LARGE_BACKLOG ? FRUGAL : FAST;
    if (wanted !== current) setFlags((current = wanted));
  }, CHECK_MS).unref();
}

function setFlags(flags: readonly string[]): void {
  if (IS_TESTED_VERSION) for (const flag of flags) setFlagsFromString(flag);
}
