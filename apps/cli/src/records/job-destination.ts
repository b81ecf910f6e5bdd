import { HEADER, JOB_LIMITS, jobHeaders, jobNameProblem } from '@trunkline/bus/engine';
import { channelFor, utf8 } from '@trunkline/kernel';
import { nodeRandom } from '@trunkline/platform';
import { UsageError } from '../core/errors.js';
import type { Session } from '../core/session.js';
import { isTracked, requireTracked } from '../jobs/tracked.js';
import { queueSettings } from '../queues/announced.js';
import { type Destination, delayReceipt } from './destination.js';
import { type JobOptions, type JobRoute, storeOption } from './job-route.js';

const DELAY_MS_MAX = 366 * 86_400_000;

/** Adds the options of a job to each message for a queue of the job store. */
export async function jobDestination(
  session: Session,
  inner: Destination,
  route: JobRoute,
  options: JobOptions,
): Promise<Destination> {
  const { queue } = route;
  const { kind, tenant, set, delay } = options;
  const problem = jobNameProblem({ kind, tenant, set });
  if (problem !== undefined) throw new UsageError(problem);
  if ((delay ?? 0) > DELAY_MS_MAX) throw new UsageError('--delay must be at most 366 days');
  if (set !== undefined) await requireTracked(session, queue);
  // Without an id, a job would not be listed until a worker starts it.
  const hasId = set !== undefined || (storeOption(options) !== undefined && (await isTracked(session, queue)) === true);
  const dueAtMs = delay === undefined ? undefined : Date.now() + delay;
  const fields = { kind, tenant, set, dueAtMs, priority: await priorityOf(session, route, options) };
  return {
    check: (message) => inner.check(message),
    send: async (message) => {
      const isNamed = message.headers.some(({ key }) => key === HEADER.jobId);
      const id = hasId && !isNamed ? nodeRandom.uuid() : undefined;
      const own = jobHeaders(queue, { ...fields, id });
      if (delay !== undefined && !message.headers.some(({ key }) => key === HEADER.contentType))
        own.set(HEADER.contentType, utf8('application/json'));
      const added = [...own].map(([key, value]) => ({ key, value }));
      const sent = await inner.send({
        ...message,
        headers: [...message.headers.filter(({ key }) => !own.has(key)), ...added],
      });
      const { json, text } = delay === undefined ? sent : delayReceipt(queue, delay, new Date(dueAtMs!));
      return id === undefined ? { json, text } : { json: { ...json, id }, text: `${text}, job ${id}` };
    },
  };
}

/** A queue's lowest level has no header, like a job without a priority. */
async function priorityOf(
  session: Session,
  { queue, isHigh }: JobRoute,
  options: JobOptions,
): Promise<number | undefined> {
  const { priority } = options;
  if (priority === undefined) return isHigh ? 1 : undefined;
  if (isHigh) throw new UsageError(`--priority cannot be used with ${channelFor(queue, 'high')}`);
  const levels = (await queueSettings(session, queue, options))?.levels ?? JOB_LIMITS.priorityLevels;
  if (levels === 1) throw new UsageError(`${queue} has no priorities`);
  if (priority > levels) throw new UsageError(`${queue} has the priorities 1 to ${levels}`);
  return priority < levels ? priority : undefined;
}
