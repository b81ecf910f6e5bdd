import type { KnownProcess, ServiceDirectory } from './directory.js';

/** How long a process that has stopped or gone silent is still shown. */
const DEPARTED_SHOWN_MS = 600_000;

export interface KnownService {
  readonly name: string;
  /** `silent` means that its last process stopped announcing itself without a graceful shutdown. */
  readonly status: 'up' | 'down' | 'stopped' | 'silent';
  readonly live: readonly KnownProcess[];
  /** The latest one last. */
  readonly departed: readonly KnownProcess[];
}

/** The services that are running or have recently stopped, sorted by name. */
export function recentServices(directory: ServiceDirectory, nowMs: number): readonly KnownService[] {
  const serviceOf = ({ announcement }: KnownProcess): string => announcement.service;
  const live = Map.groupBy(directory.processes(), serviceOf);
  const departed = Map.groupBy(
    directory.departed().filter(({ seenAtMs }) => nowMs - seenAtMs < DEPARTED_SHOWN_MS),
    serviceOf,
  );
  return [...new Set([...live.keys(), ...departed.keys()])].sort().map((name) => {
    const processes = { live: live.get(name) ?? [], departed: departed.get(name) ?? [] };
    return { name, status: statusOf(processes), ...processes };
  });
}

function statusOf({ live, departed }: Pick<KnownService, 'live' | 'departed'>): KnownService['status'] {
  if (live.length > 0) return live.some(({ announcement }) => announcement.status === 'down') ? 'down' : 'up';
  return departed.at(-1)?.announcement.status === 'closed' ? 'stopped' : 'silent';
}
