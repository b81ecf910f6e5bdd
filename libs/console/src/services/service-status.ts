import type { ServiceStatus } from '../map/api-types.js';
import { type Sample, hearsProcesses } from '../sampling/sample.js';
import type { KnownProcess } from './directory.js';

/** How long a process that has stopped or gone silent is still shown. */
const DEPARTED_SHOWN_MS = 600_000;

export interface KnownService {
  readonly name: string;
  readonly status: ServiceStatus;
  readonly live: readonly KnownProcess[];
  /** The latest one last. */
  readonly departed: readonly KnownProcess[];
}

/** The services that are running or have recently stopped, sorted by name. */
export function recentServices(sample: Sample): readonly KnownService[] {
  const { directory, takenAtMs: nowMs } = sample;
  const serviceOf = ({ announcement }: KnownProcess): string => announcement.service;
  const live = Map.groupBy(directory.processes(), serviceOf);
  const departed = Map.groupBy(
    directory.departed().filter(({ seenAtMs }) => nowMs - seenAtMs < DEPARTED_SHOWN_MS),
    serviceOf,
  );
  return [...new Set([...live.keys(), ...departed.keys()])].sort().map((name) => {
    const processes = { live: live.get(name) ?? [], departed: departed.get(name) ?? [] };
    const isKnown = processes.live.length > 0 || hearsProcesses(sample);
    return { name, status: isKnown ? statusOf(processes) : 'unknown', ...processes };
  });
}

function statusOf({ live, departed }: Pick<KnownService, 'live' | 'departed'>): KnownService['status'] {
  if (live.length > 0) return live.some(({ announcement }) => announcement.status === 'down') ? 'down' : 'up';
  return departed.at(-1)?.announcement.status === 'closed' ? 'stopped' : 'silent';
}
