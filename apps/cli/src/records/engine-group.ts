import { type BusEngine, type EngineQueue } from '@trunkline/bus/engine';
import { subscribeToJobs } from '@trunkline/bus/internal';
import { silentLogger, sleep } from '@trunkline/kernel';
import { nodeClock } from '@trunkline/platform';
import { CliError } from '../core/errors.js';
import type { Session } from '../core/session.js';
import { recordOf } from '../redis/read.js';
import type { GroupRead } from './group-read.js';

const POLL_MS = 100;
/** How long closing waits for a write to standard output. After that, its message stays unacknowledged. */
const CLOSE_TIMEOUT_MS = 1_000;

/** Consumes through the bus's engine. Resolves with the number of messages printed. */
export async function consumeEngineGroup(
  session: Session,
  engine: BusEngine,
  read: GroupRead,
  { leases, stored }: { readonly leases: boolean; readonly stored: EngineQueue | undefined },
): Promise<number> {
  const { topic, group, from, follow, stop } = read;
  let printed = 0;
  let isPrinting = false;
  let activeMs = Date.now();
  let limit = read.limit;
  const sharing = leases
    ? ({ mode: { kind: 'group', group, leases }, order: stored === undefined ? 'none' : 'key' } as const)
    : ({ mode: { kind: 'group', group }, order: 'partition' } as const);
  // One delivery at a time, so pausing in the handler stops the next one from starting.
  const subscribe: BusEngine['subscribe'] = (options, deliver) => {
    if (stored === undefined) return engine.subscribe(options, deliver);
    const deps = { engine, clock: nodeClock, logger: silentLogger, channel: topic, stored };
    return subscribeToJobs(deps, { prefetches: false }, options, deliver);
  };
  const subscription = await subscribe(
    { channels: [topic], ...sharing, concurrency: 1, from, paused: true },
    async (delivery) => {
      isPrinting = true;
      try {
        await read.print(recordOf(delivery));
      } catch (reason) {
        subscription.pause();
        throw reason;
      } finally {
        isPrinting = false;
      }
      printed += 1;
      activeMs = Date.now();
      if (printed >= limit || stop.aborted) subscription.pause();
    },
  );
  session.shutdown.addCleanup(() => subscription.close(CLOSE_TIMEOUT_MS));
  // The backlog at the start is the limit, or a busy topic would be read indefinitely.
  if (!follow) limit = Math.min(limit, await engine.capabilities.lag(topic, group));
  const isDone = (): boolean => printed >= limit || stop.aborted;
  if (!isDone()) subscription.resume();
  while (!isDone()) {
    await sleep(nodeClock, POLL_MS);
    if (follow || isPrinting || isDone()) continue;
    // Other members may have consumed part of the backlog.
    if ((await engine.capabilities.lag(topic, group)) === 0) break;
    if (Date.now() - activeMs > session.timeoutMs) {
      const { reason = 'the remaining messages are assigned to other members' } = subscription.status();
      throw new CliError(`timed out reading ${topic} in group ${group}: ${reason}`);
    }
  }
  await subscription.close(CLOSE_TIMEOUT_MS);
  return printed;
}
