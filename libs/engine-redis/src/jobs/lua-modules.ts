import { DEFAULT_JOB_RETENTION, INTERNAL_ID_PREFIX, JOB_HEADER, JOB_LIMITS } from '@trunkline/job-store';
import { PRELUDE, STATE_COPY, STORE_OWNER } from '../script.js';
import { type LuaFiles, luaConstants } from './lua-bundle.js';
import { FEATURES, LIB } from './lua.generated.js';

/** Everything that a Lua file of the job store can require. Most calls need `constants`, and few need `limits`. */
export const LUA_MODULES: LuaFiles = {
  ...inFolder('lib', LIB),
  constants: luaConstants({
    STORE_OWNER,
    STATE_COPY,
    INTERNAL_PREFIX: INTERNAL_ID_PREFIX,
    INTERNAL_FIRST_BYTE: Buffer.from(INTERNAL_ID_PREFIX)[0]!,
    PRIORITY_LEVELS: JOB_LIMITS.priorityLevels,
    KEY_OVERTAKES_MAX: JOB_LIMITS.keyOvertakesMax,
    LOWER_PRIORITY_EVERY: JOB_LIMITS.lowerPriorityEvery,
    MAX_ID_BYTES: JOB_LIMITS.idBytesMax,
    MAX_KIND_BYTES: JOB_LIMITS.kindBytesMax,
    MAX_ATTEMPTS: JOB_LIMITS.attemptsMax,
    MAX_FAILED_ATTEMPTS: JOB_LIMITS.failedAttemptsMax,
  }),
  headers: luaConstants({
    ID: JOB_HEADER.id,
    IF_EXISTS: JOB_HEADER.ifExists,
    DUE_AT: JOB_HEADER.dueAt,
    EXPIRES_AT: JOB_HEADER.expiresAt,
    AWAITED: JOB_HEADER.awaited,
    PRIORITY: JOB_HEADER.priority,
    KIND: JOB_HEADER.kind,
    REDRIVES: JOB_HEADER.redrives,
    HISTORY: JOB_HEADER.history,
    TENANT: JOB_HEADER.tenant,
    SET: JOB_HEADER.set,
    MAX_WAITING: JOB_HEADER.maxWaiting,
    CORRECTS: JOB_HEADER.corrects,
    RETRY: JOB_HEADER.retry,
  }),
  limits: luaConstants({
    MAX_HISTORY_BYTES: JOB_LIMITS.historyBytesMax,
    MAX_PROGRESS_LENGTH: JOB_LIMITS.progressLengthMax,
    MAX_ERROR_CODE_LENGTH: JOB_LIMITS.errorCodeLengthMax,
    MAX_ERROR_LENGTH: JOB_LIMITS.errorLengthMax,
    MAX_STACK_LENGTH: JOB_LIMITS.stackLengthMax,
    MAX_EXPIRED_LEASES: JOB_LIMITS.expiredLeasesMax,
    MAX_TENANT_BYTES: JOB_LIMITS.tenantBytesMax,
    MAX_TENANT_SETTINGS: JOB_LIMITS.tenantSettingsMax,
    RATE_SLACK_MS: JOB_LIMITS.tenantRateSlackMs,
    DEFAULTS_HOLD_MS: JOB_LIMITS.tenantDefaultsHoldMs,
    CLOCK_STEP_MS: JOB_LIMITS.clockStepMs,
    MAX_SET_BYTES: JOB_LIMITS.setBytesMax,
    IDLE_SET_MS: JOB_LIMITS.idleSetMs,
    MAX_IDLE_SETS: JOB_LIMITS.idleSetsMax,
    MAX_ITEM_BYTES: JOB_LIMITS.outputItemBytesMax,
    MAX_OUTPUT_ITEMS: JOB_LIMITS.outputItemsMax,
    MAX_OUTPUT_BYTES: JOB_LIMITS.outputBytesMax,
    MAX_REPORT_BYTES: JOB_LIMITS.reportBytesMax,
    MAX_UPDATES: JOB_LIMITS.changesMax,
    WATCH_HOLD_MS: JOB_LIMITS.watchHoldMs,
    UPDATES_LINGER_MS: JOB_LIMITS.changesLingerMs,
    PAGE_SIZE: JOB_LIMITS.pageSizeMax,
    KEEP_FINISHED_MS: DEFAULT_JOB_RETENTION.keepFinishedMs,
    KEEP_FINISHED_COUNT: DEFAULT_JOB_RETENTION.keepFinishedCount,
  }),
  ...inFolder('features', FEATURES),
  stream: `${PRELUDE}
return {
  seq_of = seq_of, time_of = time_of, first_from = first_from, find = find, groups_of = groups_of,
  restore_end = restore_end,
}`,
};

function inFolder(folder: string, files: LuaFiles): LuaFiles {
  return Object.fromEntries(Object.entries(files).map(([name, lua]) => [`${folder}.${name}`, lua]));
}
