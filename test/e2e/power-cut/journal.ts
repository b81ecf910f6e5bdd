import { existsSync, readFileSync } from 'node:fs';

/** A line that `app.mjs` has written. An id starts with its pattern and key, as in `job-a-…`. */
export interface Entry {
  readonly type: 'acknowledged' | 'ran' | 'finished' | 'stored' | 'warning';
  /** For a warning, its message. */
  readonly id: string;
  readonly atMs: number;
}

export function readJournal(path: string): Entry[] {
  const lines = existsSync(path) ? readFileSync(path, 'utf8').split('\n').slice(0, -1) : [];
  return lines.map((line) => JSON.parse(line) as Entry);
}

/** The pattern and key of a message. One sender writes to each, and waits for every acknowledgement. */
export const streamOf = (id: string): string => id.split('-', 2).join('-');

/** `mayBeLost` tells whether the server was allowed to lose what it had acknowledged at a time. */
export function findAnomalies(journal: readonly Entry[], mayBeLost: (atMs: number) => boolean): string[] {
  const anomalies: string[] = [];
  const [stored, ran, finished] = [new Set<string>(), new Set<string>(), new Set<string>()];
  for (const { type, id, atMs } of journal) {
    if (type === 'stored' && stored.has(id)) anomalies.push(`stored twice: ${id}`);
    if (type === 'ran' && finished.has(id)) anomalies.push(`ran after its result: ${id}`);
    if (type === 'stored') stored.add(id);
    if (type === 'ran') ran.add(id);
    if (type === 'finished' && !mayBeLost(atMs)) finished.add(id);
  }
  for (const id of stored) if (!ran.has(id)) anomalies.push(`skipped: ${id}`);
  const firstRuns = new Map([...ran].map((id, position) => [id, position]));
  const latestRuns = new Map<string, number>();
  for (const { type, id, atMs } of journal) {
    if (type !== 'acknowledged' || id.startsWith('call')) continue;
    if (!stored.has(id) && !mayBeLost(atMs)) anomalies.push(`lost: ${id}`);
    const position = firstRuns.get(id);
    if (position === undefined || !stored.has(id)) continue;
    if (position < (latestRuns.get(streamOf(id)) ?? 0)) anomalies.push(`out of order: ${id}`);
    latestRuns.set(streamOf(id), position);
  }
  return anomalies;
}
