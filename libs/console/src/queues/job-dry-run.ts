import { ErrorPattern, errorGroupId } from '../dead-letters/error-pattern.js';
import type { JobStateName, JobView } from './api-types.js';
import type { BulkAction, JobDryRun, JobTarget, Share } from './bulk-api-types.js';
import type { JobNames } from './job-names.js';
import type { JobSelector, QueueBackend } from './queue-backend.js';

const JOBS_MAX = 50_000;
const SHARES_SHOWN = 5;

function statesFor(action: BulkAction, { canEndBackoff }: QueueBackend): readonly JobStateName[] {
  if (action === 'runNow') return canEndBackoff ? ['delayed', 'retrying'] : ['delayed'];
  return action === 'cancel' ? ['delayed', 'waiting', 'running', 'retrying'] : ['failed'];
}

export async function dryRunOfFilter(
  backend: QueueBackend,
  action: BulkAction,
  filter: JobSelector,
  signal: AbortSignal,
): Promise<JobDryRun> {
  const states = statesFor(action, backend).filter((state) => filter.states.includes(state));
  const found: JobView[] = [];
  for await (const page of states.length === 0 ? [] : backend.pages({ ...filter, states })) {
    signal.throwIfAborted();
    if (found.push(...page) > JOBS_MAX) break;
  }
  const hasMore = found.splice(JOBS_MAX).length > 0;
  const jobs = found.filter(({ id }) => id !== '');
  const successors = await cancelledWith(backend, action, jobs, signal);
  const alsoFound = states.includes('delayed') ? successors.filter((job) => matchesNames(job, filter)).length : 0;
  const excluded = Math.max(0, found.length - jobs.length - alsoFound);
  return { ...describe(jobs, action), excluded, successors: successors.length, hasMore };
}

export async function dryRunOfIds(
  backend: QueueBackend,
  action: BulkAction,
  ids: readonly string[],
  signal: AbortSignal,
): Promise<JobDryRun> {
  const [distinct, states] = [[...new Set(ids)], statesFor(action, backend)];
  const jobs = (await backend.statuses(distinct)).filter(({ state }) => states.includes(state));
  const { length: successors } = await cancelledWith(backend, action, jobs, signal);
  return { ...describe(jobs, action), excluded: distinct.length - jobs.length, successors, hasMore: false };
}

/** A job that was enqueued with `ifExists: 'after'` is cancelled with the started job that it follows. */
async function cancelledWith(
  backend: QueueBackend,
  action: BulkAction,
  jobs: readonly JobView[],
  signal: AbortSignal,
): Promise<readonly JobView[]> {
  if (action !== 'cancel') return [];
  return await backend.successors(new Set(jobs.filter(({ attempt }) => attempt > 0).map(({ id }) => id)), signal);
}

function matchesNames(job: JobView, names: JobNames): boolean {
  return (['kind', 'tenant', 'set'] as const).every(
    (field) => names[field] === undefined || names[field] === job[field],
  );
}

/** The targets that the dry run still describes. A run that has started since then is not one of them. */
export async function unchangedTargets(
  backend: QueueBackend,
  action: BulkAction,
  targets: readonly JobTarget[],
): Promise<JobTarget[]> {
  const states = statesFor(action, backend);
  const current = new Map((await backend.statuses(targets.map(({ id }) => id))).map((job) => [job.id, job]));
  return targets.filter(({ id, state, version }) => {
    const job = current.get(id);
    if (job === undefined || versionOf(job) !== version || !states.includes(job.state)) return false;
    return job.state !== 'running' || state === 'running';
  });
}

function versionOf({ times }: JobView): string {
  return `${times.enqueuedAtMs}-${times.finishedAtMs ?? 0}`;
}

function describe(jobs: readonly JobView[], action: BulkAction): Pick<JobDryRun, 'jobs' | 'shares'> {
  const by = (field: 'state' | 'kind' | 'tenant' | 'set'): Share[] => {
    const names = jobs.flatMap((job) => job[field] ?? []);
    return largestGroups(names, (name) => name).map((group) => ({ name: group[0]!, count: group.length }));
  };
  const errors = jobs.flatMap((job) => job.error ?? []);
  const error = largestGroups(errors, (each) => errorGroupId({ ...each, name: '' })).map((group) => {
    const pattern = new ErrorPattern();
    for (const { text } of group) pattern.add(text);
    return { name: pattern.toString(), count: group.length };
  });
  return {
    jobs: inOrder(jobs, action).map((job) => ({ id: job.id, state: job.state, version: versionOf(job) })),
    shares: { state: by('state'), kind: by('kind'), tenant: by('tenant'), set: by('set'), error },
  };
}

/** Jobs run early in the order in which they were due. Cancelling a key's first job first would start its second. */
function inOrder(oldestFirst: readonly JobView[], action: BulkAction): readonly JobView[] {
  if (action === 'runNow') return oldestFirst.toSorted((a, b) => (a.times.dueAtMs ?? 0) - (b.times.dueAtMs ?? 0));
  if (action !== 'cancel') return oldestFirst;
  const hasStarted = ({ state }: JobView): number => Number(state === 'running' || state === 'retrying');
  return oldestFirst.toReversed().sort((a, b) => hasStarted(a) - hasStarted(b));
}

function largestGroups<T>(items: readonly T[], keyOf: (item: T) => string): readonly (readonly T[])[] {
  return [...Map.groupBy(items, keyOf).values()].sort((a, b) => b.length - a.length).slice(0, SHARES_SHOWN);
}
