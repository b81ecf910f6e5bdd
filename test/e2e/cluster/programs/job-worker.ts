// A worker process of the queue workload, which prints every run. Usage: job-worker ADDRESS STORE
import { setTimeout as sleep } from 'node:timers/promises';
import type { Delivery, Message } from '@trunkline/bus';
import { nodeRandom } from '@trunkline/platform';
import {
  LEASE_MS,
  type StoreName,
  TrackedJobs,
  UntrackedJobs,
  type WorkerEvent,
  alwaysFails,
  createBus,
  createEngine,
  machineMs,
  outlastsLease,
  resultOf,
} from '../job-queues.js';

const MAX_WORK_MS = 40;
const OPTIONS = { concurrency: 6 };
let runs = 0;

/** Writes to a pipe are synchronous, so SIGKILL loses no event. */
const report = (event: WorkerEvent): void => console.log(`event ${JSON.stringify(event)}`);

async function work(value: number, message: Message): Promise<number> {
  const { offset, signal } = message;
  // `message.attempt` also counts interruptions, which the retry policy does not.
  const { crashes = 0, failures } = Reflect.get(message, 'delivery') as Delivery;
  const run = runs++;
  report({ kind: 'start', run, atMs: machineMs(), value, offset, attempt: (failures?.count ?? 0) + 1 });
  signal.addEventListener('abort', () => report({ kind: 'aborted', run, atMs: machineMs() }));
  // Only the first run is long. Otherwise five faults in a row could make the job look like a poison message.
  await sleep(outlastsLease(value) && crashes === 0 ? LEASE_MS * 1.5 : nodeRandom.below(MAX_WORK_MS));
  report({ kind: alwaysFails(value) ? 'failed' : 'done', run, atMs: machineMs() });
  if (alwaysFails(value)) throw new Error(`job ${value} always fails`);
  return resultOf(value);
}

const bus = createBus('workers', createEngine(process.argv[2]!, process.argv[3] as StoreName));
const handlers = [
  bus.work(UntrackedJobs, async (value, message) => void (await work(value, message)), OPTIONS),
  bus.work(TrackedJobs, work, OPTIONS),
];
await bus.start();
console.log(`ready ${handlers.every((handler) => handler.health().sharing === 'leases') ? 'leases' : 'partitions'}`);
