// The cost of event kinds: ten kinds with a handler each, against a plain topic.
import { compareVariants } from '../lib/alternating-roles.mjs';

export function eventKindsSuite(report, runs, { scale } = {}) {
  return compareVariants(report, {
    name: 'events with ten kinds',
    yardstickName: 'a plain topic',
    goal: { atLeast: 0.9, aim: 1 },
    file: 'event-kinds.mjs',
    variants: [10, 0].map((kinds) => ({ kinds, inFlight: 256 })),
    runs,
    scale,
  });
}
