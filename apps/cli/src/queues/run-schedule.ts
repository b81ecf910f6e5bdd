import { manualTick, manualTickRecord } from '@trunkline/bus/internal';
import { channelFor, hasRole } from '@trunkline/kernel';
import { nodeRandom } from '@trunkline/platform';
import { CliError } from '../core/errors.js';
import type { Session } from '../core/session.js';
import { formatTime } from '../core/time.js';
import { declaredSchedules, findStored } from './stored.js';

/** Runs a service's schedule once more. `given` is `<service>.<name>`, with or without the suffix of its channel. */
export async function runSchedule(session: Session, given: string, atMs = Date.now()): Promise<void> {
  const channel = hasRole(given, 'schedule') ? given : channelFor(given, 'schedule');
  const [engine, { service }, schedules] = await Promise.all([
    session.engine(),
    session.bus(),
    declaredSchedules(session),
  ]);
  const stored = schedules.get(channel);
  // The channel of a schedule that was moved is an empty queue of the job store.
  if (
    stored === undefined &&
    (!(await engine.capabilities.hasChannel(channel)) || (await findStored(session, channel)))
  )
    throw new CliError(
      `there is no schedule ${given}; "trunkline schedules" lists them, and a stored one needs its id`,
    );
  const tick = manualTick(channel, { id: nodeRandom.uuid(), source: service, atMs });
  await engine.publish([stored === undefined ? tick : manualTickRecord(stored.channel, stored.summary.name, tick)]);
  session.print.result({ schedule: given, atMs }, () => `enqueued a run of ${given} for ${formatTime(atMs)}`);
}
