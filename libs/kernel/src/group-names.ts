// The groups that all services share. The bus, the broker and the tools must agree on these names, which are stored.
const WORKERS_SUFFIX = '.workers';

/** The group of all workers of a queue. */
export function workersGroup(queue: string): string {
  return queue + WORKERS_SUFFIX;
}

/** The reverse of {@link workersGroup}. Undefined for the name of any other group. */
export function queueOfWorkers(group: string): string | undefined {
  return group.endsWith(WORKERS_SUFFIX) ? group.slice(0, -WORKERS_SUFFIX.length) : undefined;
}

/** The group of all responders of a call. */
export function respondersGroup(call: string): string {
  return `${call}.responders`;
}

/** The group that forwards the due jobs of a delay log. */
export function forwardersGroup(delayLog: string): string {
  return `${delayLog}.keepers`;
}
