// The names of the bus's own channels and groups. They are stored, so the bus, the broker and the tools must agree on them.

/** A channel's name is a base, followed by the suffix of its role. No two suffixes have the same text after the last dot. */
const SUFFIXES = {
  // The base is a queue, so that a prefixed ACL on the queue covers these too.
  high: '.high', // The high-priority jobs.
  delays: '.tl-delays', // The delay log. Its base may also be the channel of high-priority jobs.
  jobs: '.tl-jobs', // Compacted: the operations, attachments and snapshots of tracked jobs.
  snapshots: '.tl-snapshots', // Compacted: the list of the complete snapshots.
  output: '.tl-output', // The output and checkpoints of a log-based queue's jobs.
  imports: '.tl-imports', // The progress of an import from BullMQ.
  expired: '.workers.expired', // The notices of expired jobs.
  // The base is a group.
  dead: '.dead', // The dead letters.
  redriven: '.redriven', // The markers of the dead letters that are resolved.
  retry: '.tl-retry', // The redriven events.
  // The base is a call, or `<service>.<name>` for a schedule.
  control: '.control', // The cancellations of requests. A call that completes normally never writes to it.
  schedule: '.schedule', // The ticks of one schedule on the log-based store.
  // The base is a service.
  inbox: '.inbox', // The replies to its calls.
  replies: '.replies', // The replies to its requests through `trunkline/transport`.
  schedules: '.tl-schedules', // The ticks of all its schedules in the job store.
  kinds: '.tl-kinds', // The kinds of event that its instances handle.
  probe: '.tl-probe', // Never created. Looking it up tests a connection or an ACL.
  // The base is the `sharedTopicPrefix`, which may be empty. For `checkpoints`, `trunkline` follows the prefix.
  pauses: 'trunkline.pauses',
  sharedDelays: 'trunkline.delays',
  announcements: 'trunkline.announcements',
  journal: 'trunkline.journal',
  checkpoints: '.tl-checkpoints',
} as const;
const WORKERS_SUFFIX = '.workers';

export type ChannelRole = keyof typeof SUFFIXES;

/** The roles of the channels that all services share, except for `checkpoints`, which has a reserved suffix. */
export const SHARED_ROLES = ['pauses', 'sharedDelays', 'announcements', 'journal'] as const;

const lastPart = (name: string): string => name.slice(name.lastIndexOf('.') + 1);
const ROLES = new Map(Object.entries(SUFFIXES).map(([role, suffix]) => [lastPart(suffix), role as ChannelRole]));

export function channelFor(base: string, role: ChannelRole): string {
  return base + SUFFIXES[role];
}

/**
 * The reverse of {@link channelFor}. A name without a role is its own base. Only the name decides, so an application's
 * topic `air.control` has a role too.
 */
export function parseChannel(name: string): { readonly role: ChannelRole | undefined; readonly base: string } {
  const role = ROLES.get(lastPart(name));
  const base = role === undefined ? name : baseOf(name, role);
  return { role: base === name ? undefined : role, base };
}

export function hasRole(name: string, ...roles: readonly ChannelRole[]): boolean {
  for (const role of roles) if (name.endsWith(SUFFIXES[role])) return true;
  return false;
}

/** The base of a name that has this role. Any other name is returned as it is. */
export function baseOf(name: string, role: ChannelRole): string {
  return name.endsWith(SUFFIXES[role]) ? name.slice(0, -SUFFIXES[role].length) : name;
}

/** Whether a name ends in `.tl-<word>`. The topic patterns of every release skip those, so a new role needs such a suffix. */
export function hasReservedSuffix(name: string): boolean {
  return /\.tl-[a-z]+$/.test(name);
}

/** Whether a channel is the shared delay log or that of a queue. */
export function isDelayLog(name: string): boolean {
  return hasRole(name, 'delays', 'sharedDelays');
}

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

/** The group under which servers keep the debts of a named limit. It has no members, and ACLs refer to it. */
export function limitGroup(limit: string): string {
  return `trunkline.limit.${limit}`;
}
