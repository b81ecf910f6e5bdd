import type { JobStateName, JobView } from './api-types.js';
import type { JobPreview, JobPreviews } from './job-previews.js';
import type { QueueBackend } from './queue-backend.js';
import type { QueueDirectory } from './queue-directory.js';
import { type QueueFacts, waitReasons } from './wait-reasons.js';

const PENDING_STATES: readonly JobStateName[] = ['delayed', 'waiting', 'retrying'];
/** The store cannot look up a key, so the keys of this many running jobs, and as many retrying ones, are compared. */
const KEY_HOLDERS_MAX = 50;

/** Adds to jobs the previews of their payloads, and the reasons why they wait. */
export class JobExplainer {
  constructor(
    private readonly queues: QueueDirectory,
    private readonly previews: JobPreviews,
  ) {}

  async explain(
    queue: string,
    backend: QueueBackend,
    jobs: readonly JobView[],
    signal: AbortSignal,
  ): Promise<JobView[]> {
    const pending = jobs.filter(({ state }) => PENDING_STATES.includes(state));
    const tenantNames = [...new Set(pending.flatMap(({ tenant }) => tenant ?? []))];
    const [facts, previews, tenants] = await Promise.all([
      this.queues.facts(queue),
      this.previews.of(queue, backend, jobs, signal),
      Promise.all(tenantNames.map((name) => backend.tenant(name))),
    ]);
    const hasKeys = pending.some(({ id, state }) => state === 'waiting' && Boolean(previews.get(id)?.key));
    const holders = hasKeys ? await this.#keyHolders(queue, backend, signal) : [];
    const explained = (job: JobView): JobView => {
      const found = previews.get(job.id);
      const view = { ...job, preview: found?.preview, maxAttempts: job.maxAttempts ?? announcedAttempts(facts, job) };
      if (!pending.includes(job)) return view;
      const tenant = tenants.find((each) => each?.name === job.tenant);
      const keyHolder = holders.find((holder) => holdsKeyOf(holder, { job, key: found?.key }))?.job;
      return { ...view, waitReasons: waitReasons(facts, { ...job, tenant, keyHolder }) };
    };
    return jobs.map(explained);
  }

  async #keyHolders(queue: string, backend: QueueBackend, signal: AbortSignal): Promise<KeyedJob[]> {
    const states = ['running', 'retrying'] as const;
    const pages = await Promise.all(states.map((state) => backend.list({ states: [state], limit: KEY_HOLDERS_MAX })));
    const jobs = pages.flatMap((page) => page.jobs);
    const previews = await this.previews.of(queue, backend, jobs, signal);
    return jobs.map((job) => ({ job, key: previews.get(job.id)?.key }));
  }
}

/** A worker announces the limit of its first handler only, so one with several kinds does not count. */
function announcedAttempts({ handlers }: QueueFacts, { kind = '' }: JobView): number | undefined {
  const worker = handlers.find(({ jobKinds }) => jobKinds?.length === 1 && jobKinds[0] === kind);
  const attempts = worker?.settings['attempts'];
  return typeof attempts === 'number' ? attempts : undefined;
}

interface KeyedJob {
  readonly job: JobView;
  readonly key: JobPreview['key'] | undefined;
}

/** Keys are separate for each tenant, and a job of another priority can overtake one that is in its backoff. */
function holdsKeyOf(holder: KeyedJob, { job, key }: KeyedJob): boolean {
  if (!key || key.isTruncated === true || JSON.stringify(key) !== JSON.stringify(holder.key)) return false;
  const { id, tenant, state, priority } = holder.job;
  return id !== job.id && tenant === job.tenant && (state === 'running' || priority === job.priority);
}
