import { type HandlerGroup, bytes, queue } from '@trunkline/bus';
import { sharedChannels } from '@trunkline/bus/engine';
import { baseOf, hasRole, shellCommand, sleep } from '@trunkline/kernel';
import { nodeClock } from '@trunkline/platform';
import { type DeclaredSchedule, GroupControls, serviceOfSchedules } from '@trunkline/bus/internal';
import { CliError, UsageError } from '../core/errors.js';
import { inspect } from '../core/inspection.js';
import type { Session } from '../core/session.js';
import { requireTopic } from '../records/require-topic.js';
import { declaredSchedules } from './stored.js';

const POLL_MS = 250;

export async function pause(session: Session, name: string): Promise<void> {
  await (await workersOf(session, name)).pause();
  session.print.note(
    `paused ${name}: workers start no new jobs until you run "${shellCommand`trunkline queues resume ${name}`}"`,
  );
}

export async function resume(session: Session, name: string): Promise<void> {
  await (await workersOf(session, name)).resume();
  session.print.note(`resumed ${name}`);
}

export async function drain(session: Session, name: string): Promise<void> {
  const workers = await workersOf(session, name);
  const schedule = await storedSchedule(session, name);
  if (schedule === undefined) await workers.drain({ timeoutMs: session.timeoutMs });
  else await workers.pause().then(() => runFinished(session, name, schedule));
  session.print.note(`drained ${name}: the queue is paused and no jobs are running`);
}

/** The store counts only the workers of all schedules together, so it cannot say how many must report to a drain. */
async function runFinished(session: Session, name: string, { stored, summary }: DeclaredSchedule): Promise<void> {
  const kind = summary.name;
  const untilMs = nodeClock.monotonicMs() + session.timeoutMs;
  do {
    await sleep(nodeClock, POLL_MS); // The first delay lets the pause reach the workers.
    if ((await stored.list({ order: 'oldest', state: 'running', kind, limit: 1 })).jobs.length === 0) return;
  } while (nodeClock.monotonicMs() < untilMs);
  throw new CliError(`a run of ${name} did not finish within ${session.timeoutMs} ms; the schedule stays paused`);
}

async function storedSchedule(session: Session, name: string): Promise<DeclaredSchedule | undefined> {
  return hasRole(name, 'schedule') ? (await declaredSchedules(session)).get(name) : undefined;
}

export async function workersOf(session: Session, name: string): Promise<HandlerGroup> {
  const service = serviceOfSchedules(name);
  if (service !== undefined)
    throw new CliError(`${name} holds all schedules of ${service}; name one of them as ${service}.NAME.schedule`);
  if ((await storedSchedule(session, name)) === undefined) await requireTopic(session, name);
  await checkPrefix(session);
  return (await session.bus()).group(queue(name, bytes()));
}

/** Workers do not see a pause that is written under another prefix than theirs. */
export async function checkPrefix(session: Session): Promise<void> {
  if ((await session.brokersOnly()) === undefined && (await session.redis()) !== undefined) return;
  const given = session.options.sharedTopicPrefix;
  const names = (await (await session.admin()).topics.list()).map(({ name }) => name);
  const prefixes = names.filter((name) => hasRole(name, 'pauses')).map((name) => baseOf(name, 'pauses'));
  const advice = `the services of this cluster use the prefixes ${prefixes.map((each) => `"${each}"`).join(', ')}; pass the workers' one with --shared-topic-prefix`;
  if (prefixes.length > 0 && !prefixes.includes(given ?? '')) throw new UsageError(advice);
  if (prefixes.length > 1 && given === undefined) session.print.note(`warning: assuming no prefix, but ${advice}`);
}

/** The groups that are paused in every process. With both brokers and Redis, the brokers hold the pauses. */
export async function pausedGroups(session: Session): Promise<ReadonlySet<string>> {
  const { channel } = sharedChannels(session.options.sharedTopicPrefix).pauses;
  const { state, inspector } = await inspect(session, { channels: [channel], groups: [] }, await session.engine());
  return (await new GroupControls(inspector, channel).load(state, session.signal)).paused;
}
