import { seededRandom } from '../soak/random.mjs';
import { DISTURBANCES, OUTAGE } from './disturbances/index.mjs';
import { INSTANCES } from './fleet.mjs';

/** Returns a seeded source of integers from `min` to `max`, inclusive. */
export function seededBetween(seed) {
  const random = seededRandom(seed);
  return (min, max) => min + Math.floor(random() * (max - min + 1));
}

/** The steps of a day: two rounds of every disturbance in random order. A short day has one, with the shortest times. */
export function scriptOf({
  seed,
  hasKills,
  isShort,
  isCombined,
  exceptions: { maxStallMs = Infinity, lacksJobStore = false },
}) {
  const between = seededBetween(seed);
  const steps = [];
  for (let round = 0; round < (isShort ? 1 : 2); round++) {
    const left = [...DISTURBANCES, ...(isCombined && round === 0 ? [OUTAGE] : [])];
    while (left.length > 0) {
      const [{ durationMs: range, isStall, ...step }] = left.splice(between(0, left.length - 1), 1);
      const maxMs = range && Math.min(range[1], isStall ? maxStallMs : Infinity);
      const durationMs = range && (isShort ? range[0] : between(range[0], maxMs));
      steps.push({ ...step, durationMs, afterMs: between(3_000, 6_000), instance: between(0, INSTANCES - 1) });
    }
  }
  return steps.filter(
    ({ isKill, isLong, needsJobStore }) =>
      (hasKills || !isKill) && !(isShort && isLong) && !(needsJobStore && lacksJobStore),
  );
}
