import type { RedisEngine } from '@trunkline/engine-redis';
import { sleep } from '@trunkline/kernel';
import { nodeClock } from '@trunkline/platform';
import { CliError } from '../core/errors.js';
import type { Session } from '../core/session.js';
import type { GroupRead } from '../records/group-read.js';
import { recordOf } from './read.js';

const POLL_MS = 100;
/** How long closing waits for a write to standard output. After that, its message stays unacknowledged. */
const CLOSE_TIMEOUT_MS = 1_000;

/** Resolves with the number of messages printed. */
export async function consumeRedisGroup(session: Session, engine: RedisEngine, read: GroupRead): Promise<number> {
  const { topic, group, from, follow, stop } = read;
  let printed = 0;
  let isPrinting = false;
  let activeMs = Date.now();
  let limit = read.limit;
  // One delivery at a time, so pausing in the handler stops the next one from starting.
  const subscription = await engine.subscribe(
    { channels: [topic], mode: { kind: 'group', group }, order: 'partition', concurrency: 1, from, paused: true },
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
  if (!follow) limit = Math.min(limit, await engine.lag(topic, group));
  const isDone = (): boolean => printed >= limit || stop.aborted;
  if (!isDone()) subscription.resume();
  while (!isDone()) {
    await sleep(nodeClock, POLL_MS);
    if (follow || isPrinting || isDone()) continue;
    // Other members may have consumed part of the backlog.
    if ((await engine.lag(topic, group)) === 0) break;
    if (Date.now() - activeMs > session.timeoutMs) {
      const { reason = 'the remaining messages are assigned to other members' } = subscription.status();
      throw new CliError(`timed out reading ${topic} in group ${group}: ${reason}`);
    }
  }
  await subscription.close(CLOSE_TIMEOUT_MS);
  return printed;
}
