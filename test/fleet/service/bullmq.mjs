// One process of a service on @nestjs/bullmq. Every workload is a queue, and keys have no effect.
import { BullModule, OnWorkerEvent, Processor, WorkerHost, getQueueToken } from '@nestjs/bullmq';
import { isSent } from '../workloads/index.mjs';
import { decorateMethod, handledWorkloads, handler, serve, settings, startApp, warn, workloads } from './app.mjs';

/** Trunkline's default. With BullMQ's default of 1, the workers could not keep up with the load. */
const CONCURRENCY = 16;

function providerOf(workload) {
  const isSchedule = workload.pattern === 'schedule';
  class Provider extends WorkerHost {
    process({ id, data }, _token, signal) {
      return handler.run(workload, isSchedule ? { id, ...workload.item() } : data, { id, signal });
    }

    onError(error) {
      warn(error);
    }
  }
  decorateMethod(Provider, 'onError', OnWorkerEvent('error'));
  Processor(workload.name, { concurrency: CONCURRENCY })(Provider);
  return Provider;
}

const queues = handledWorkloads.length > 0 ? handledWorkloads : workloads.filter(isSent);
const app = await startApp({
  imports: [
    BullModule.forRoot({ connection: settings.address }),
    BullModule.registerQueue(...queues.map(({ name }) => ({ name }))),
  ],
  providers: handledWorkloads.map(providerOf),
});
const queueOf = (name) => app.get(getQueueToken(name));

for (const { name, pattern, everyMs } of queues) {
  queueOf(name).on('error', warn);
  if (pattern === 'schedule') await queueOf(name).upsertJobScheduler(name, { every: everyMs });
}

serve({
  send: (name, item) => queueOf(name).add(name, item, { priority: item.priority }),
  health: () =>
    Promise.all(queues.map(({ name }) => queueOf(name).count())).then(
      () => ({ status: 'up' }),
      (error) => ({ status: 'down', reason: String(error) }),
    ),
  backlog: (name) => queueOf(name).getJobCountByTypes('waiting', 'prioritized', 'active', 'delayed'),
  failures: (name) => queueOf(name).getFailedCount(),
});
