import { APPEND_PRELUDE, senderScript, workerScript } from '../script.js';
import { appendBody } from '../scripts.js';
import { luaLoader, luaSwitch } from './lua-bundle.js';
import { LUA_MODULES } from './lua-modules.js';
import { SCRIPTS } from './lua.generated.js';

/** The name of a file in lua/scripts, which documents its arguments and result. */
export type JobScript = keyof typeof SCRIPTS;

const LOADER = luaLoader(LUA_MODULES);

/** Runs the `JobScript` that its third argument names. */
export const JOB_REQUEST = workerScript(`local script_name = ARGV[3]\n${luaSwitch('script_name', SCRIPTS)}`, LOADER);

/** `APPEND` for a queue of the store. lua/lib/appending.lua lists its further keys and arguments. */
export const APPEND_JOBS = senderScript(
  appendBody({
    time: "require('lib.storage').now",
    repeatedResult: 'appending.repeated_result(args[1])',
    beforeWriting: 'if not appending.prepare_append() then return 1 end',
    afterEntry: 'appending.note_entry(seq, id, fields, count)',
    afterDuplicate: 'appending.note_skipped(seq, id)',
    afterDelaying: 'appending.note_skipped(seq, false)',
    beforeNotifying:
      'local message = appending.index_appended(args[1], before, seq) if seq > before then notification = message end',
    result: 'appending.append_result()',
  }),
  `${LOADER}${APPEND_PRELUDE}local appending = require('lib.appending')`,
);
