import { sleep } from '@trunkline/kernel';
import type { BusContext } from '../../core/context.js';
import type { HandlerConsumer } from '../../pipeline/consume/handler-consumer.js';
import type { StoreSelector } from '../store-selector.js';

const CHECK_MS = 10_000;
const PROBLEM = 'its queue was migrated to the job store while this process was unreachable; restart the process';

interface Dependencies extends Pick<BusContext, 'engine' | 'clock'> {
  readonly stores: StoreSelector;
}

/**
 * A migration cannot see a worker whose membership has expired, such as one that is frozen or cut off. That worker gets
 * no more jobs from the log-based store, so its health reports a problem.
 */
export async function checkForMigration(deps: Dependencies, consumer: HandlerConsumer, queue: string): Promise<void> {
  const { engine, clock, stores } = deps;
  if (engine.capabilities.jobs === undefined || !engine.capabilities.multiProcess || stores.isStored(queue)) return;
  const closed = new AbortController();
  consumer.onClose(() => closed.abort());
  do {
    await sleep(clock, CHECK_MS, closed.signal);
    if (closed.signal.aborted) return;
  } while (!(await stores.hasMoved(queue).catch(() => false))); // The subscription reports an outage.
  consumer.report.watch('problem', () => PROBLEM);
}
