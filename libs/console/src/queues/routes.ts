import { JOB_STATES } from '@trunkline/bus';
import type { Route, RouteRequest } from '../core/route.js';
import { Inputs } from '../inventory/inputs.js';
import type { PayloadDecoder } from '../payloads/decoder.js';
import type { ServiceDirectory } from '../services/directory.js';
import type { JobDetails, JobList } from './api-types.js';
import { jobNameIn } from './job-names.js';
import { type JobAction, type QueueActions, unknownJob } from './queue-actions.js';
import type { QueueDirectory } from './queue-directory.js';

const PAGE_SIZE = 50;

interface QueryDependencies {
  readonly queues: QueueDirectory;
  readonly decoder: PayloadDecoder;
  readonly directory: ServiceDirectory;
}

/** A job's id can be any text, so it is a parameter and not part of the path. */
export function queueQueryRoutes({ queues, decoder, directory }: QueryDependencies): Route[] {
  const query = (path: string, handle: (name: string, inputs: Inputs, signal: AbortSignal) => unknown): Route => {
    return {
      kind: 'query',
      path,
      handle: (request) => handle(nameOf(request), new Inputs(request.query), request.signal),
    };
  };
  return [
    query('/queues', () => queues.list()),
    query('/queues/:name', (name) => queues.details(name)),
    query('/queues/:name/messages', async (name, _, signal) => await (await queues.backend(name)).backlog(signal)),
    query('/queues/:name/jobs', async (name, inputs): Promise<JobList> => {
      const [state, cursor] = [inputs.optionalChoice('state', JOB_STATES), inputs.optionalText('cursor')];
      const [kind, tenant, set] = ['kind', 'tenant', 'set'].map((field) => jobNameIn(inputs, field));
      const filter = { limit: PAGE_SIZE, cursor, kind, tenant, set, ...(state && { state }) };
      return await (await queues.trackedBackend(name)).list(filter);
    }),
    query('/queues/:name/job', async (name, inputs, signal): Promise<JobDetails> => {
      const id = inputs.text('id');
      const backend = await queues.trackedBackend(name);
      const found = await backend.job(id);
      if (found === undefined) throw unknownJob(name, id);
      const stored = found.job.state === 'completed' ? await backend.result(id, signal) : undefined;
      const result = stored && decoder.payload(stored, directory.contract(name)?.reply);
      const isStored = (await queues.stats(name)).isStored === true;
      return { job: found.job, isStored, failedAttempts: found.failedAttempts, result };
    }),
    query(
      '/queues/:name/job-message',
      async (name, inputs, signal) => await (await queues.trackedBackend(name)).message(inputs.text('id'), signal),
    ),
  ];
}

export function queueActionRoutes(actions: QueueActions): Route[] {
  const action = (path: string, isDestructive: boolean, run: (name: string, body: Inputs) => Promise<void>): Route => {
    const handle = (request: RouteRequest): unknown => run(nameOf(request), new Inputs(request.body)).then(() => ({}));
    return { kind: 'action', path: `/queues/:name/${path}`, isDestructive, handle };
  };
  const onJob = (kind: JobAction) => (name: string, body: Inputs) => actions.changeJob(name, body.text('id'), kind);
  return [
    action('pause', true, (name) => actions.setPaused(name, true)),
    action('resume', false, (name) => actions.setPaused(name, false)),
    action('clear-limits', true, (name) => actions.clearLimits(name)),
    action('run', true, (name) => actions.runSchedule(name)),
    action('job/cancel', true, onJob('cancel')),
    action('job/retry', false, onJob('retry')),
    action('job/run-now', false, onJob('runNow')),
  ];
}

function nameOf({ params }: RouteRequest): string {
  return params['name'] ?? '';
}
