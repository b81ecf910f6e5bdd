import type { RedisContext } from '../context.js';
import { workerScript } from '../script.js';
import { MEMBERS } from '../scripts.js';

/** Follows the ID of its process in the ID of a member that can rest. */
export const PROCESS_SEPARATOR = '@';

/** Lists the members without joining the group. */
const NO_MEMBER = '';

/**
 * Removes members if they are resting, which their late expiry shows. Keys: members. Arguments: the ms for which other
 * memberships last, then the members. Returns the remaining resting members.
 */
const REMOVE_RESTING = workerScript(`
local latest_ms, removed = now_ms() + ARGV[1], 0
for at = 2, #ARGV do
  if tonumber(redis.call('ZSCORE', KEYS[1], ARGV[at]) or 0) > latest_ms then
    removed = removed + redis.call('ZREM', KEYS[1], ARGV[at])
  end
end
if removed > 0 then redis.call('PUBLISH', KEYS[1], '') end
return redis.call('ZRANGEBYSCORE', KEYS[1], '(' .. text(latest_ms), '+inf')`);

/** The ID of a member's process. Undefined if the member neither rests nor watches resting members. */
export function processOf(member: string): string | undefined {
  const at = member.indexOf(PROCESS_SEPARATOR);
  return at < 0 ? undefined : member.slice(0, at);
}

/** The live members of a group. With `joining`, it first adds or renews that member. */
export async function listMembers(
  context: RedisContext,
  channel: string,
  group: string,
  joining?: string,
): Promise<readonly string[]> {
  const { keys, reads, heartbeat } = context;
  const key = [keys.members(channel, group)];
  const args = joining === undefined ? [NO_MEMBER, 0] : [joining, heartbeat.durationMs];
  const members = (await reads.run(MEMBERS, key, args)) as readonly string[];
  if (members.every((member) => member === joining || processOf(member) === undefined)) return members;
  const resting = (await reads.run(REMOVE_RESTING, key, [heartbeat.durationMs])) as readonly string[];
  const processes = resting.flatMap((member) => processOf(member) ?? []);
  const absent = processes.length === 0 ? [] : await heartbeat.process.absent(processes);
  const expired = resting.filter((member) => absent.includes(processOf(member) ?? ''));
  if (expired.length === 0) return members;
  await reads.run(REMOVE_RESTING, key, [heartbeat.durationMs, ...expired]);
  return members.filter((member) => !expired.includes(member));
}
