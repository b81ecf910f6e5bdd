// The gain of background commits: the latency of events with them, against the same build without them.
import { Role, median, scaled } from '../lib/measure.mjs';
import { startBroker } from '../lib/servers.mjs';

const TOPICS = 24;
const IN_FLIGHT = [1, 64];
const WARM_MS = 5_000;
const ROUNDS = 12;
/** A round spans several commits of each group. */
const ROUND_MS = 1_500;
const MAX_EVENTS = 1_000_000;

/** Resolves with the median of the rounds' p99, with background commits and without. The two sides alternate. */
async function measureOnce(inFlight, options) {
  const broker = await startBroker(options.flush, { 'group.initial.rebalance.delay.ms': 0 });
  const sides = [true, false].map((isBackground) => {
    const side = { port: broker.port, name: isBackground ? 'with' : 'none', topics: TOPICS, isBackground };
    return { role: new Role('many-groups.mjs', side), p99s: [] };
  });
  const run = (role, ms) => role.request({ count: MAX_EVENTS, inFlight, maxMs: scaled(ms, options) });
  try {
    await Promise.all(sides.map(({ role }) => role.next()));
    for (const { role } of sides) await run(role, WARM_MS);
    for (let round = 0; round < ROUNDS; round++) {
      for (const { role, p99s } of round % 2 === 0 ? sides : sides.toReversed())
        p99s.push((await run(role, ROUND_MS)).p99);
    }
    return sides.map(({ p99s }) => median(p99s));
  } finally {
    await Promise.all(sides.map(({ role }) => role.stop()));
    await broker.stop();
  }
}

export async function backgroundCommitsSuite(report, runs, options) {
  for (const inFlight of IN_FLIGHT) {
    const all = [];
    for (let run = 0; run < runs; run++) all.push(await measureOnce(inFlight, options));
    report.add({
      name: `events on ${TOPICS} topics, ${inFlight} in flight: p99`,
      unit: 'µs',
      mode: options.flush,
      ours: median(all.map(([withThem]) => withThem)),
      yardstickName: 'without background commits',
      yardstick: median(all.map(([, without]) => without)),
      goal: { atMost: 0.9 },
    });
  }
}
