import type { AnnouncedContract } from '@trunkline/bus/engine';
import { kindHeaderOf } from '../payloads/event-kinds.js';

/** The last definition of a contract, with the strictest `record` and the kinds of all: a service may define only some. */
export function mergedContract(definitions: readonly AnnouncedContract[]): AnnouncedContract {
  const last = definitions.at(-1)!;
  if (last.kind !== 'topic') {
    const record = [false, 'headers'].find((each) => definitions.some(({ settings }) => settings['record'] === each));
    return record === undefined ? last : { ...last, settings: { ...last.settings, record } };
  }
  const kinds = new Map(
    definitions.flatMap(({ eventKinds = [] }) => eventKinds.map((kind) => [kind.name, kind] as const)),
  );
  if (kinds.size === 0) return last;
  const kindHeader = definitions.map(kindHeaderOf).findLast((header) => header !== undefined);
  return {
    ...last,
    eventKinds: [...kinds.values()],
    settings: { ...last.settings, ...(kindHeader && { kindHeader }) },
  };
}
