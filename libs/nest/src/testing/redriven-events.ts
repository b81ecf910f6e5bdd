import type { OutgoingMessage } from '@trunkline/bus';
import { groupOfRedriveChannel, redriveRecordKey } from '@trunkline/bus/internal';

/** The redriven events that the buses of a test have written and not finished. */
export class RedrivenEvents {
  readonly #idsByGroup = new Map<string, Set<string>>();

  /** `delta` is -1 to undo a write that the engine rejected. */
  recordWrite({ channel, key, value }: OutgoingMessage, delta: 1 | -1): void {
    const group = groupOfRedriveChannel(channel);
    const record = group === undefined ? undefined : redriveRecordKey({ key: key ?? null });
    if (group === undefined || record?.kind !== 'event') return;
    const ids = this.#idsByGroup.get(group) ?? new Set();
    this.#idsByGroup.set(group, ids);
    const isUnfinished = value === null ? delta < 0 : delta > 0;
    if (isUnfinished) ids.add(record.id);
    else ids.delete(record.id);
  }

  /** Describes those of the groups from which progress is expected. */
  describePending(isConsuming: (group: string) => boolean): readonly string[] {
    return [...this.#idsByGroup]
      .filter(([group, { size }]) => size > 0 && isConsuming(group))
      .map(([group, { size }]) => `${group}: ${size} redriven events are unfinished`);
  }
}
