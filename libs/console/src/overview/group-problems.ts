import { hasRole, workersGroup } from '@trunkline/kernel';
import { sum } from '../inventory/figures.js';
import { holdText } from '../queues/limit-waits.js';
import type { CatalogEntry, Reader } from '../sampling/catalog.js';
import type { Sample } from '../sampling/sample.js';
import type { Problem } from './api-types.js';
import { pauseOf } from './pauses.js';
import { counted, duration, openGroup } from './wording.js';

/** A subscriber is behind if messages are waiting and its oldest unfinished one is older than this. */
const BEHIND_MS = 60_000;

/** Reports the groups of subscribers and failure hooks that have stopped consuming, or are behind. */
export function groupProblems(sample: Sample): readonly Problem[] {
  return [...sample.catalog.values()].flatMap((entry) =>
    subscribersOf(entry).flatMap((reader) => problemOf(sample, entry, reader)),
  );
}

/**
 * The groups for which the server keeps a channel's messages, apart from a queue's workers. Failure hooks read dead
 * letters. The groups on other internal channels are the bus's own, and may be idle.
 */
function subscribersOf({ name, kind, isInternal, readers }: Readonly<CatalogEntry>): readonly Reader[] {
  if (kind === 'call' || (isInternal && !hasRole(name, 'dead'))) return [];
  return [...readers.values()].filter(({ group }) => group !== workersGroup(name));
}

function problemOf(sample: Sample, { name, handlers }: Readonly<CatalogEntry>, reader: Reader): readonly Problem[] {
  const { group, members, lag } = reader;
  if (lag === undefined || lag === 0) return [];
  const action = openGroup(group);
  const common = { severity: 'warning', subject: group, action, ...pauseOf(sample, name, group) } as const;
  const behind = `${counted(lag, 'message')} behind in ${name}`;
  if (members === 0) {
    const [title, detail] = [`The group ${group} is not consuming`, `It has no members, and is ${behind}.`];
    return [{ id: `members ${name} ${group}`, kind: 'group-without-members', title, detail, ...common }];
  }
  const own = handlers.map(({ handler }) => handler).filter((handler) => handler.group === group);
  const running = sum(own.map(({ inFlight }) => inFlight));
  const ageMs = sample.takenAtMs - (sample.subscribers?.oldestAtMs.get(group)?.get(name) ?? Infinity);
  if (lag <= running || ageMs < BEHIND_MS) return [];
  const title = `The subscriber ${group} is ${duration(ageMs)} behind`;
  const limited = own.find(({ limitWaits = 0 }) => limitWaits > 0);
  // With `rate.by`, only the notice says that some names are held.
  const limit =
    limited && `It has the limit ${limited.limitName}${limited.notice ? `, and reports: ${limited.notice}` : ''}.`;
  const reason = holdText(own, sample.takenAtMs) ?? limit;
  const detail = `${reason === undefined ? '' : `${reason} `}It is ${behind}. Retention deletes messages even if it has not read them.`;
  return [{ id: `behind ${name} ${group}`, kind: 'subscriber-behind', title, detail, ...common }];
}
