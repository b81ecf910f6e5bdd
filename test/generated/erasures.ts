import type { Execution } from './execution.js';
import { markersIn } from './payloads.js';

const UTF8 = new TextDecoder();

/** Erases a tenant from both queues, in the order in which its work passes through them. */
export async function erase(execution: Execution, tenant: string): Promise<void> {
  const { bus, queue, followUps } = execution;
  for (const each of [queue, followUps]) await bus.tenant(each, tenant).erase();
}

/** Searches everything that an operator can read for the markers of jobs, and records what it finds. */
export async function searchMarkers({ bus, queue, followUps, claims, history }: Execution): Promise<void> {
  const stored = Object.groupBy(claims.texts, (text) =>
    text.includes('isResult') ? 'a large result' : 'a large payload',
  );
  const views = Object.fromEntries(Object.entries(stored).map(([view, texts]) => [view, texts.join()]));
  for (const each of [queue, followUps]) {
    const { jobs } = await bus.jobs(each).list({ limit: 1_000, payload: true });
    const statuses = await Promise.all(jobs.map(({ id }) => bus.job(each, id).status({ payload: true })));
    views[`the jobs of ${each.name}`] = JSON.stringify([jobs, statuses]);
  }
  if (history.workers.length > 0) {
    const letters = await Array.fromAsync(bus.deadLetters(`${queue.name}.workers`).list());
    views['a dead letter'] = letters.map(({ value }) => UTF8.decode(value ?? undefined)).join();
  }
  for (const [view, text] of Object.entries(views))
    for (const number of markersIn(text)) history.sightings.push({ view, job: history.jobs[number]! });
}
