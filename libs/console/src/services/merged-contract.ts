import type { AnnouncedContract } from '@trunkline/bus/engine';
import { kindHeaderOf } from '../payloads/event-kinds.js';

/** The last definition of a contract, with the strictest `record` and the kinds of all: a service may define only some. */
export function mergedContract(definitions: readonly AnnouncedContract[]): AnnouncedContract {
  const jobKindVersions = definitions.flatMap((each) => each.jobKindVersions ?? []);
  const last = { ...newestLast(definitions).at(-1)!, ...(jobKindVersions.length > 0 && { jobKindVersions }) };
  if (last.kind !== 'topic') {
    const records = new Set(definitions.map(({ settings }) => settings['record']));
    // An unset `record` means 'headers', so payloads are recorded only if every service announces 'payloads'.
    const record = records.has(false) ? false : 'headers';
    return records.size === 1 ? last : { ...last, settings: { ...last.settings, record } };
  }
  const kinds = new Map(
    newestLast(definitions.flatMap(({ eventKinds = [] }) => eventKinds)).map((kind) => [kind.name, kind] as const),
  );
  if (kinds.size === 0) return last;
  const kindHeader = definitions.map(kindHeaderOf).findLast((header) => header !== undefined);
  return {
    ...last,
    eventKinds: [...kinds.values()],
    settings: { ...last.settings, ...(kindHeader && { kindHeader }) },
  };
}

/** During a deploy, services announce different versions of a payload. The console uses the newest, as senders do. */
function newestLast<T extends Pick<AnnouncedContract, 'payload'>>(definitions: readonly T[]): T[] {
  return definitions.toSorted((left, right) => (left.payload.version ?? 1) - (right.payload.version ?? 1));
}
