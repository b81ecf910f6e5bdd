import { DEFAULT_JOB_RETENTION, JOB_HEADER, JOB_LIMITS } from '@trunkline/jobs';
import { STORE_OWNER, type Script, senderScript, workerScript } from '../script.js';
import { appendBody } from '../scripts.js';
import { BODIES, LIBRARIES } from './lua.generated.js';

// Each script is a file in lua/scripts, which documents its arguments and result, after the files of lua/lib that it needs.

/** The Lua files use these names, which are replaced by their values. */
const CONSTANTS: Readonly<Record<string, string | number>> = {
  STORE_OWNER,
  ID_HEADER: JOB_HEADER.id,
  IF_EXISTS_HEADER: JOB_HEADER.ifExists,
  DUE_AT_HEADER: JOB_HEADER.dueAt,
  PRIORITY_HEADER: JOB_HEADER.priority,
  KIND_HEADER: JOB_HEADER.kind,
  REDRIVES_HEADER: JOB_HEADER.redrives,
  HISTORY_HEADER: JOB_HEADER.history,
  PRIORITY_LEVELS: JOB_LIMITS.priorityLevels,
  LOWER_PRIORITY_EVERY: JOB_LIMITS.lowerPriorityEvery,
  MAX_ID_BYTES: JOB_LIMITS.idBytesMax,
  MAX_KIND_BYTES: JOB_LIMITS.kindBytesMax,
  MAX_HISTORY_BYTES: JOB_LIMITS.historyBytesMax,
  MAX_PROGRESS_LENGTH: JOB_LIMITS.progressLengthMax,
  MAX_ERROR_CODE_LENGTH: JOB_LIMITS.errorCodeLengthMax,
  MAX_ERROR_LENGTH: JOB_LIMITS.errorLengthMax,
  MAX_FAILED_ATTEMPTS: JOB_LIMITS.failedAttemptsMax,
  KEEP_FINISHED_MS: DEFAULT_JOB_RETENTION.keepFinishedMs,
  KEEP_FINISHED_COUNT: DEFAULT_JOB_RETENTION.keepFinishedCount,
};

/** In the order in which they depend on each other. */
const CORE_FILES = [
  'storage',
  'state',
  'records',
  'spans',
  'events',
  'lease-pages',
  'ordering',
  'transitions',
  'imports',
  'indexing',
  'leases',
  'advancing',
] as const;
const CORE = withConstants(CORE_FILES.map((name) => LIBRARIES[name]));

function withConstants(files: readonly string[]): string {
  return files
    .join('\n')
    .replaceAll(/\b[A-Z_]{6,}\b/g, (name) => (name in CONSTANTS ? JSON.stringify(CONSTANTS[name]) : name));
}

function request(...parts: readonly string[]): Script {
  return workerScript(`${CORE}\n${withConstants([LIBRARIES.request, ...parts])}`);
}

/** `APPEND` for a queue of the store. It takes the store's keys too, and the time and the number of messages after the batch. */
export const APPEND_JOBS = senderScript(
  [
    CORE,
    LIBRARIES.recent,
    BODIES.append,
    appendBody(
      '\nnote_entry(seq, now, fields, count)',
      '\nif seq > before then notification = index_appended(before) end',
    ),
  ].join('\n'),
);

export const CONFIGURE = request(BODIES.configure);
export const DISOWN = request(BODIES.disown);
export const SWEEP = request(LIBRARIES.reading, BODIES.sweep);

export const POLL = request(LIBRARIES.reading, BODIES.poll);
export const CLAIM = request(LIBRARIES.picking, LIBRARIES.recent, BODIES.claim);
export const UNDO_CLAIM = request(BODIES['undo-claim']);
export const SETTLE = request(BODIES.settle);
export const RENEW = request(BODIES.renew);
export const PROGRESS = request(BODIES.progress);
export const MARK = request(BODIES.mark);
export const ADOPT = request(BODIES.adopt);
export const TAKE_OVER = request(BODIES['take-over']);
export const LEAVE = request(BODIES.leave);

export const LOOKUP = request(LIBRARIES.reading, BODIES.lookup);
export const AWAIT = request(LIBRARIES.reading, BODIES.await);
export const LIST = request(LIBRARIES.reading, BODIES.list);
export const RECORD = request(LIBRARIES.reading, BODIES.record);
export const STATS = request(LIBRARIES.reading, BODIES.stats);
export const CHANGE = request(BODIES.change);
export const PURGE = request(LIBRARIES.reading, BODIES.purge);
