import { parseArgs } from 'node:util';
import { whyUnavailable } from '../upgrade/release.mjs';
import { SYSTEMS } from './systems.mjs';

const KILLS = new Map(Object.entries({ no: [false], yes: [true], both: [false, true] }));

/** Parses the command line; README.md describes it. Throws if it is invalid. */
export function parseOptions() {
  const { values } = parseArgs({
    options: {
      systems: { type: 'string', default: 'broker,cluster,redis' },
      kills: { type: 'string', default: 'both' },
      seed: { type: 'string', default: String(Date.now() % 1_000_000) },
      short: { type: 'boolean', default: false },
      commit: { type: 'string' },
      logs: { type: 'string' },
    },
  });
  const { kills, seed, commit, logs } = values;
  const systems = [...new Set(values.systems.split(','))];
  if (!systems.every((name) => Object.hasOwn(SYSTEMS, name)))
    throw new Error(`--systems must list some of ${Object.keys(SYSTEMS).join()}, got "${values.systems}"`);
  if (!KILLS.has(kills)) throw new Error(`--kills must be yes, no or both, got "${kills}"`);
  if (!/^\d{1,9}$/.test(seed)) throw new Error(`--seed must be an integer of up to nine digits, got "${seed}"`);
  const reason = commit === undefined ? undefined : whyUnavailable(commit);
  if (reason !== undefined) throw new Error(reason);
  const days = systems.flatMap((name) => KILLS.get(kills).map((hasKills) => ({ name, hasKills })));
  return { days, seed: Number(seed), isShort: values.short, commit, logs };
}
