import { hasRole } from '@trunkline/kernel';
import { isRecord } from '../core/json.js';
import type { Application } from '../plan/load.js';

/** The AsyncAPI extension in which a document lists the groups of its application. */
export const GROUPS_FIELD = 'x-trunkline-groups';

/** A group of subscribers, failure hooks or workers, or a schedule. */
export interface HandlerGroup {
  readonly role: string;
  readonly channel: string;
  readonly group: string;
  /** A worker has one entry for each kind of job. */
  readonly kind?: string;
  /** For a group that subscribes by kind. */
  readonly eventKinds?: readonly string[];
}

/** Lists the groups that have a stored position. */
export function groupsOf({ buses }: Application): HandlerGroup[] {
  const handlers = buses.flatMap(({ bus }) => bus.health().lanes);
  const groups = handlers.flatMap<HandlerGroup>(({ name, channel, group, eventKinds, jobKinds = [''] }) => {
    const [verb = ''] = name.split(' ');
    if (group === undefined || verb === 'respond') return [];
    const role = verb === 'work' && hasRole(channel, 'schedule') ? 'schedule' : verb;
    if (eventKinds !== undefined) return { role, channel, group, eventKinds: eventKinds.toSorted() };
    return jobKinds.map((kind) => ({ role, channel, group, ...(kind !== '' && { kind }) }));
  });
  return groups.toSorted((left, right) => (idOf(left) < idOf(right) ? -1 : 1));
}

export function isGroupList(value: unknown): value is readonly HandlerGroup[] {
  const isGroup = (each: unknown): boolean =>
    isRecord(each) &&
    ['role', 'channel', 'group'].every((field) => typeof each[field] === 'string') &&
    Array.isArray(each['eventKinds'] ?? []);
  return Array.isArray(value) && value.every(isGroup);
}

/** Describes the changes that repeat messages or leave jobs waiting. */
export function groupWarnings(before: readonly HandlerGroup[], after: readonly HandlerGroup[]): string[] {
  return [...removedGroups(before, after), ...movedKinds(before, after)];
}

/** A group counts as renamed if a new one replaces it. */
function removedGroups(before: readonly HandlerGroup[], after: readonly HandlerGroup[]): string[] {
  const added = without(after, before);
  return without(before, after).flatMap(({ role, channel, group, kind }) => {
    if (role === 'work') {
      const worker = kind === undefined ? 'its worker' : `the worker of the kind ${JSON.stringify(kind)}`;
      return `${channel}: ${worker} was removed, so its jobs will wait; keep it until they are finished, unless another service runs them`;
    }
    const successors = added.filter((each) => each.role === role && (role === 'schedule' || each.channel === channel));
    if (successors.length === 0) return [];
    const change = `the group ${group} was replaced by ${successors.map((each) => each.group).join(' or ')}`;
    const effect = role === 'schedule' ? 'both run during the deploy' : 'messages may be repeated or skipped';
    return `${channel}: ${change}, so ${effect}; keep its name, and set groupService if the service was renamed`;
  });
}

/** The kinds of event whose handler has left a remaining group for another one. */
function movedKinds(before: readonly HandlerGroup[], after: readonly HandlerGroup[]): string[] {
  const remaining = before.filter(({ group }) => after.some((each) => each.group === group));
  return remaining.flatMap(({ channel, group, eventKinds }) =>
    (eventKinds ?? []).flatMap((kind) => {
      const handles = (each: HandlerGroup): boolean =>
        each.channel === channel && (each.eventKinds ?? ['']).includes(kind);
      const current = after.filter(handles);
      const [successor] = without(current, before.filter(handles));
      if (successor === undefined || current.some((each) => each.group === group)) return [];
      const subject = kind === '' ? 'its own handler' : `the kind ${JSON.stringify(kind)}`;
      return `${channel}: ${subject} was moved from the group ${group} to ${successor.group}, so events may be repeated or skipped; keep its group`;
    }),
  );
}

function without(groups: readonly HandlerGroup[], others: readonly HandlerGroup[]): HandlerGroup[] {
  const ids = new Set(others.map(idOf));
  return groups.filter((each) => !ids.has(idOf(each)));
}

function idOf({ group, kind = '' }: HandlerGroup): string {
  return `${group} ${kind}`;
}
