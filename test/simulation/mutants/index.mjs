// Bugs that logs, quorums and clients have had (05-reliability, section 5), planted by other words in the sources.
// `name`; `source`: who had it, or the rule it breaks; `by`: the simulation, or the spec, that must find it; `changes`:
// in `file`, `find` (which stands there once) is replaced `by` other words.
import { CLIENTS } from './clients.mjs';
import { QUORUM } from './quorum.mjs';
import { RECOVERY } from './recovery.mjs';
import { REPLICATION } from './replication.mjs';
import { STORAGE } from './storage.mjs';

export const MUTANTS = [...STORAGE, ...REPLICATION, ...QUORUM, ...CLIENTS, ...RECOVERY];
