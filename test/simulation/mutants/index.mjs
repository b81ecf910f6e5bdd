// Known bugs of logs, quorums and clients, planted by replacing source text. ./index.d.mts describes the format.
import { CALLS } from './calls.mjs';
import { CLIENTS } from './clients.mjs';
import { JOB_STORE } from './job-store.mjs';
import { LEASES } from './leases.mjs';
import { PUSH } from './push.mjs';
import { QUORUM } from './quorum.mjs';
import { RECOVERY } from './recovery.mjs';
import { REDIS_CALLS } from './redis-calls.mjs';
import { REDIS_LUA } from './redis-lua.mjs';
import { REPLICATION } from './replication.mjs';
import { STORAGE } from './storage.mjs';
import { TRANSACTIONS } from './transactions.mjs';

export const MUTANTS = [
  ...STORAGE,
  ...REPLICATION,
  ...QUORUM,
  ...CLIENTS,
  ...RECOVERY,
  ...TRANSACTIONS,
  ...LEASES,
  ...JOB_STORE,
  ...REDIS_LUA,
  ...REDIS_CALLS,
  ...PUSH,
  ...CALLS,
];
