import { APPEND_PRELUDE, senderScript, workerScript } from '../script.js';
import type { SCRIPTS } from './lua.generated.js';
import { APPEND_BODY, APPEND_TO_RESERVE_BODY, LOADER, REQUEST_BODY } from './lua.precomputed.js';

/** The name of a file in lua/scripts, which documents its arguments and result. */
export type JobScript = keyof typeof SCRIPTS;

/** Runs the `JobScript` that its third argument names. */
export const JOB_REQUEST = workerScript(REQUEST_BODY, LOADER);

/** `APPEND` for a queue of the store. lua/lib/appending.lua lists its further keys and arguments. */
export const APPEND_JOBS = senderScript(APPEND_BODY, LOADER + APPEND_PRELUDE);

/** {@link APPEND_JOBS} at `maxmemory`. It fails with `OOM` unless the partition is nearly empty, or ARGV[6] is `repair`. */
export const APPEND_JOBS_TO_RESERVE = workerScript(APPEND_TO_RESERVE_BODY, LOADER + APPEND_PRELUDE);
