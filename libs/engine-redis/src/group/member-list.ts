import type { RedisContext } from '../context.js';
import { script, workerScript } from '../script.js';
import { MEMBERS } from '../scripts.js';

/** Follows the ID of its process in the ID of a member that can rest. */
export const PROCESS_SEPARATOR = '@';

/** Lists the members without joining the group. */
const NO_MEMBER = '';

/** Keys: members. Returns those that have not expired, and the resting ones among them; see `RESTING_SUFFIX`. */
const READ_MEMBERS = script(`
local scored = redis.call('ZRANGEBYSCORE', KEYS[1], '(' .. text(now_ms()), '+inf', 'WITHSCORES')
local members, resting = {}, {}
for at = 1, #scored, 2 do
  members[#members + 1] = scored[at]
  if scored[at + 1] % 1 > 0 then resting[#resting + 1] = scored[at] end
end
return { members, resting }`);

/** Removes members if they are still resting. Keys: members. Arguments: the members. */
const REMOVE_RESTING = workerScript(`
local removed = 0
for _, member in ipairs(ARGV) do
  if (redis.call('ZSCORE', KEYS[1], member) or 0) % 1 > 0 then removed = removed + redis.call('ZREM', KEYS[1], member) end
end
if removed > 0 then redis.call('PUBLISH', KEYS[1], '') end
return removed`);

type MembersReply = readonly [members: readonly string[], resting: readonly string[]];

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
  const [, resting] = (await reads.run(READ_MEMBERS, key, [])) as MembersReply;
  const expired = await withExpiredProcess(context, resting);
  if (expired.length === 0) return members;
  await reads.run(REMOVE_RESTING, key, expired);
  return members.filter((member) => !expired.includes(member));
}

/** The number of live members of a group. Unlike `listMembers`, it writes nothing. */
export async function inspectMemberCount(context: RedisContext, channel: string, group: string): Promise<number> {
  const key = [context.keys.members(channel, group)];
  const [members, resting] = (await context.reads.run(READ_MEMBERS, key, [])) as MembersReply;
  return members.length - (await withExpiredProcess(context, resting)).length;
}

async function withExpiredProcess({ heartbeat }: RedisContext, members: readonly string[]): Promise<readonly string[]> {
  const processes = members.flatMap((member) => processOf(member) ?? []);
  const absent = processes.length === 0 ? [] : await heartbeat.process.absent(processes);
  return members.filter((member) => absent.includes(processOf(member) ?? ''));
}
