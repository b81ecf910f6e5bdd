import { channelFor, invariant } from '@trunkline/kernel';
import type { HandlerConsumer } from '../../pipeline/consume/handler-consumer.js';
import { json } from '../../core/contracts/codec.js';
import { type Queue, channelName, queue } from '../../core/contracts/contract.js';
import type { Delivery } from '../../core/engine.js';
import type { ScheduleHandler, ScheduleOptions, ScheduledRun } from '../../core/options/handler-options.js';
import { DeliveredMessage } from '../../core/messages/message.js';
import type { ScheduleRunner, ScheduleStore } from '../queue-backend.js';
import type { Recurrence } from './recurrence.js';
import { type WorkerDependencies, createJobConsumer, sourceChoice } from '../workers/worker.js';

/** Above 1, so that the log-based store can receive and skip ticks while a run is in progress. */
const TICK_CONCURRENCY = 8;
/** Fewer attempts than a job has, because a schedule runs again anyway, and a late retry could overtake that run. */
const RETRY = { attempts: 5 };

/** The contract of a schedule's ticks. Its name also gives the schedule's group and dead letters theirs. */
export function ticksOf(service: string, name: string): Queue<ScheduledRun> {
  const channel = channelFor(`${service}.${channelName(`schedule "${name}"`, name)}`, 'schedule');
  // On the log-based store, one process must receive all ticks, to recognize duplicates and overlapping runs.
  return queue(channel, json<ScheduledRun>(), { partitions: 1, sharing: 'partitions', retry: RETRY });
}

/** Creates the consumer of a schedule's ticks. */
export function createSchedule(
  deps: WorkerDependencies & { readonly groupService: string },
  name: string,
  recurrence: Recurrence,
  handler: ScheduleHandler,
  options: ScheduleOptions,
): HandlerConsumer {
  const ticks = ticksOf(deps.groupService, name);
  deps.channels.claim(ticks);
  let store: ScheduleStore | undefined;
  let runner: ScheduleRunner | undefined;
  const source = sourceChoice(
    async () => (store ??= await deps.stores.storeOfSchedule(name, ticks)),
    (chosen) => (runner = chosen.schedule({ name, ticks, recurrence, handler, consumer })).source,
  );
  const ignored = new WeakSet<Delivery>();
  const tick: ScheduleHandler = async (run, message) => {
    invariant(runner !== undefined, 'ticks come from the source of a runner');
    const hasRun = await runner.tick(run, message);
    if (!hasRun && message instanceof DeliveredMessage) ignored.add(message.delivery);
  };
  const all = { ...options, order: 'none', concurrency: TICK_CONCURRENCY } as const;
  const consumer: HandlerConsumer = createJobConsumer(deps, ticks, tick, all, { source, recurrence, ignored });
  // With a timeout, health reports a run that ignores it.
  if (options.timeoutMs === undefined) consumer.report.watch('problem', consumer.report.skippedRuns?.problem);
  return consumer;
}
