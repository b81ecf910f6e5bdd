import { JOB_STATES } from '@trunkline/bus';
import { HttpError, type Route, type RouteRequest } from '../core/route.js';
import { Inputs } from '../inventory/inputs.js';
import { sum } from '../inventory/figures.js';
import type { PayloadDecoder } from '../payloads/decoder.js';
import type { ServiceDirectory } from '../services/directory.js';
import type { JobDetails, JobList, JobView } from './api-types.js';
import type { JobTarget } from './bulk-api-types.js';
import type { JobActions } from './job-actions.js';
import { dryRunOfFilter, dryRunOfIds } from './job-dry-run.js';
import type { JobExplainer } from './job-explainer.js';
import { jobFilterIn } from './job-names.js';
import type { QueueActions } from './queue-actions.js';
import { unknownJob } from './unknown-job.js';
import type { JobAction } from './queue-backend.js';
import type { QueueDirectory } from './queue-directory.js';

const PAGE_SIZE = 50;
const SELECTED_MAX = 1_000;
const BULK_ACTIONS = ['runNow', 'cancel', 'retry', 'remove'] as const;

type Handle = (name: string, inputs: Inputs, signal: AbortSignal) => Promise<unknown>;

interface QueryDependencies {
  readonly queues: QueueDirectory;
  readonly explainer: JobExplainer;
  readonly jobs: Pick<JobActions, 'draft'>;
  readonly decoder: PayloadDecoder;
  readonly directory: ServiceDirectory;
}

/** A job's id can be any text, so it is a parameter and not part of the path. */
export function queueQueryRoutes({ queues, explainer, jobs, decoder, directory }: QueryDependencies): Route[] {
  const query = (path: string, handle: Handle): Route => {
    return {
      kind: 'query',
      path,
      handle: (request) => handle(nameOf(request), new Inputs(request.query), request.signal),
    };
  };
  const { redaction } = decoder;
  const redacted = (job: JobView): JobView => (redaction ? { ...job, progress: redaction.value(job.progress) } : job);
  return [
    query('/queues', () => queues.list()),
    query('/queues/:name', (name) => queues.details(name)),
    query('/queues/:name/messages', async (name, _, signal) => await (await queues.backend(name)).backlog(signal)),
    query('/queues/:name/jobs', async (name, inputs, signal): Promise<JobList> => {
      const states = inputs.optionalChoices('state', JOB_STATES);
      const position = { cursor: inputs.optionalText('cursor'), offset: inputs.optionalInteger('offset') };
      const backend = await queues.trackedBackend(name);
      const page = await backend.list({ ...jobFilterIn(inputs), ...position, states, limit: PAGE_SIZE });
      const { matching } = page;
      const total = matching && sum((states ?? JOB_STATES).map((state) => matching[state]));
      return { ...page, total, jobs: await explainer.explain(name, backend, page.jobs.map(redacted), signal) };
    }),
    query('/queues/:name/job-draft', (name, inputs, signal) => jobs.draft(name, inputs.text('id'), signal)),
    query('/queues/:name/job', async (name, inputs, signal): Promise<JobDetails> => {
      const id = inputs.text('id');
      const backend = await queues.trackedBackend(name);
      const found = await backend.job(id);
      if (found === undefined) throw unknownJob(name, id);
      const stored = found.job.state === 'completed' ? await backend.result(id, signal) : undefined;
      const result = stored && decoder.payload(stored, directory.contract(name)?.reply);
      const isStored = (await queues.stats(name)).isStored === true;
      const [job = found.job] = await explainer.explain(name, backend, [found.job], signal);
      return { job: redacted(job), isStored, failedAttempts: found.failedAttempts, result };
    }),
    query(
      '/queues/:name/job-message',
      async (name, inputs, signal) => await (await queues.trackedBackend(name)).message(inputs.text('id'), signal),
    ),
  ];
}

export function queueActionRoutes(actions: QueueActions, jobs: JobActions, queues: QueueDirectory): Route[] {
  const action = (path: string, isDestructive: boolean, run: Handle): Route => {
    const handle = async (request: RouteRequest): Promise<unknown> =>
      (await run(nameOf(request), new Inputs(request.body), request.signal)) ?? {};
    return { kind: 'action', path: `/queues/:name/${path}`, isDestructive, handle };
  };
  const onJob = (kind: JobAction) => (name: string, body: Inputs) => jobs.change(name, body.text('id'), kind);
  return [
    action('pause', true, (name) => actions.setPaused(name, true)),
    action('resume', false, (name) => actions.setPaused(name, false)),
    action('limits', true, (name, body) => actions.setLimits(name, body.object('limits'))),
    action('clear-limits', true, (name) => actions.clearLimits(name)),
    action('run', true, (name) => actions.runSchedule(name)),
    action('job/cancel', true, onJob('cancel')),
    action('job/retry', false, onJob('retry')),
    action('job/run-now', false, onJob('runNow')),
    action('job/remove', true, onJob('remove')),
    action('job/correct', true, (name, body, signal) =>
      jobs.correct(name, body.text('id'), body.content('payload'), signal),
    ),
    action('jobs/retry', false, (name, body) => jobs.retryEach(name, body.texts('ids', SELECTED_MAX))),
    action('jobs/retry-all', true, (name, body) => jobs.retryAll(name, jobFilterIn(body))),
    action('jobs/dry-run', false, async (name, body, signal) => {
      const [change, backend] = [body.choice('action', BULK_ACTIONS), await queues.trackedBackend(name)];
      if (body.has('ids')) return await dryRunOfIds(backend, change, body.texts('ids', SELECTED_MAX), signal);
      const states = body.optionalChoices('state', JOB_STATES) ?? JOB_STATES;
      return await dryRunOfFilter(backend, change, { ...jobFilterIn(body), states }, signal);
    }),
    action('jobs/apply', true, (name, body) => jobs.apply(name, body.choice('action', BULK_ACTIONS), targetsIn(body))),
    action('clean', true, (name, body) => {
      const state = body.choice('state', ['completed', 'failed', 'cancelled'] as const);
      return jobs.clean(name, { ...jobFilterIn(body), state, olderThanMs: body.optionalInteger('olderThanMs') ?? 0 });
    }),
  ];
}

function targetsIn(body: Inputs): JobTarget[] {
  const jobs = body.list('jobs');
  if (jobs.length > SELECTED_MAX) throw new HttpError(400, `jobs must have at most ${SELECTED_MAX} items.`);
  return jobs.map((job) => ({
    id: job.text('id'),
    state: job.choice('state', JOB_STATES),
    version: job.text('version'),
  }));
}

function nameOf({ params }: RouteRequest): string {
  return params['name'] ?? '';
}
