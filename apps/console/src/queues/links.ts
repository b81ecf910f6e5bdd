import { path, withParams } from '../api/index.js';

export const QUEUES_LINK = { label: 'Queues', href: '/queues' };

export function queueHref(name: string): string {
  return path`/queues/${name}`;
}

/** The queue's page, with only the jobs of one kind, tenant or set. */
export function filteredJobsHref(queue: string, field: 'kind' | 'tenant' | 'set', name: string): string {
  return withParams(queueHref(queue), { [field]: name });
}

/** A browser removes the segments `.` and `..` from a path, so such an id goes into the query string. */
export function jobHref(queue: string, id: string): string {
  return id === '.' || id === '..'
    ? withParams(path`/queues/${queue}/jobs/-`, { id })
    : path`/queues/${queue}/jobs/${id}`;
}

export function deadLettersHref(group: string): string {
  return withParams('/dead-letters', { group });
}
