// The cost of root and cause ids and of announcements: a bus with the defaults, against one with both turned off.
import { compareVariants } from '../lib/alternating-roles.mjs';

const WORKLOADS = { plain: 'publish and consume', 'follow-up': 'a handler that publishes a follow-up event' };
const IN_FLIGHT = 256;

export async function telemetrySuite(report, runs) {
  for (const [workload, name] of Object.entries(WORKLOADS)) {
    await compareVariants(report, {
      name,
      yardstickName: 'without ids and announcements',
      goal: { atLeast: 0.95 },
      file: 'telemetry.mjs',
      variants: [true, false].map((isOn) => ({ name: isOn ? 'with' : 'none', workload, isOn, inFlight: IN_FLIGHT })),
      runs,
    });
  }
}
