// A disturbance is a function of the day, `{ fleet, sender, server, load, blocking, history, log, hasKills, exceptions }`,
// and of its step in the script, `{ durationMs, instance }`. It resolves when it is over.
import { deploy, deployBesideFrozen, scale, scaleDuringLongEvents } from './deploys.mjs';
import { full } from './full.mjs';
import { kill } from './kill.mjs';
import { outage, restart } from './restart.mjs';
import { block, pause } from './stalls.mjs';

/** Each range of `durationMs` starts above the 10 s after which a silent peer counts as unreachable. */
export const DISTURBANCES = [
  { run: deploy },
  { run: scale },
  { run: deployBesideFrozen, durationMs: [14_000, 40_000], skipsPeers: true, isStall: true },
  { run: scaleDuringLongEvents, durationMs: [50_000, 70_000], skipsPeers: true, isLong: true },
  { run: block, durationMs: [14_000, 55_000], isStall: true },
  { run: pause, durationMs: [14_000, 55_000], isStall: true },
  { run: restart, durationMs: [12_000, 20_000] },
  { run: full, skipsPeers: true, needsJobStore: true },
  { run: kill, isKill: true },
];

/** Once a day on two combined servers. It outlasts five attempts whose sends time out after 30 s, and their backoffs. */
export const OUTAGE = { run: outage, durationMs: [190_000, 200_000] };
