// The job store's Lua, linked. The build replaces this module with the values of its exports, so an app does not link.
import { type AppendHooks, appendBody } from '../scripts.js';
import { LINKED_MODULES } from './linked-modules.js';
import { LuaBundle } from './lua-bundle.js';
import { LUA_MODULES } from './lua-modules.js';
import { SCRIPTS } from './lua.generated.js';

const BUNDLE = new LuaBundle(LUA_MODULES, LINKED_MODULES);

export const LOADER: string = BUNDLE.loader;

export const REQUEST_BODY: string = `local script_name = ARGV[3]\n${BUNDLE.select('script_name', SCRIPTS)}`;

/** A queue whose stream is smaller than this is not what fills Redis. */
const RESERVE_BYTES = 262_144;

function appendJobsBody(hooks: AppendHooks): string {
  return BUNDLE.file(`local appending = require('lib.appending')\n${appendBody(hooks)}`);
}

/** Otherwise a pipelined batch would overtake a failed one, whose retry would then count as a repeat. */
const REQUIRE_PREVIOUS = `
if ARGV[5] == '1' and tonumber(redis.call('HGET', KEYS[4], 'batch') or 0) ~= args[1] - 1 then
  return redis.error_reply('ERR the previous batch is missing')
end
`;

const APPEND_HOOKS: AppendHooks = {
  time: "require('lib.storage').now",
  lastSeq: 'appending.known_end() or end_of(KEYS[2])',
  repeatedResult: 'appending.repeated_result(args[1])',
  beforeWriting: `${REQUIRE_PREVIOUS}if not appending.prepare_append() then return 1 end`,
  afterEntry: 'appending.note_entry(seq, scoped_id, fields, count)',
  afterDuplicate: 'appending.note_skipped(seq, scoped_id)',
  afterDelaying: 'appending.note_skipped(seq, false)',
  beforeNotifying:
    'local message = appending.index_appended(args[1], before, seq) if seq > before then notification = message end',
  result: 'appending.append_result(before, seq)',
};

/** Some managed services have no MEMORY USAGE. The batch then serves as a sample. */
const REQUIRE_RESERVE = `
local used = redis.pcall('MEMORY', 'USAGE', KEYS[1])
if type(used) ~= 'number' then used = redis.call('XLEN', KEYS[1]) * #ARGV[1] / ARGV[3] end
if ARGV[6] ~= 'repair' and used >= ${RESERVE_BYTES} then return redis.error_reply('OOM no space is left for ' .. KEYS[1]) end
`;

export const APPEND_BODY: string = appendJobsBody(APPEND_HOOKS);

export const APPEND_TO_RESERVE_BODY: string = appendJobsBody({
  ...APPEND_HOOKS,
  beforeWriting: REQUIRE_RESERVE + APPEND_HOOKS.beforeWriting,
});
