import { fromUtf8 } from '@trunkline/kernel';
import { type GroupLimits, decodeLimitRecord, withLimit } from '../../core/options/group-limits.js';

/** The paused groups, and the stored limits of those that have any, according to the records of the pauses channel. */
export class ControlledGroups {
  /** Also has the channel's other keys. Those contain a slash, so they match no group. */
  readonly paused: Set<string>;
  readonly limits: Map<string, GroupLimits>;

  /** Starts as a copy of `earlier`. */
  constructor(earlier?: ControlledGroups) {
    this.paused = new Set(earlier?.paused);
    this.limits = new Map(earlier?.limits);
  }

  add({ key, value }: { readonly key: Uint8Array | null; readonly value: Uint8Array | null }): void {
    if (key === null) return;
    const record = decodeLimitRecord(key, value);
    if (record !== undefined) {
      const changed = withLimit(this.limits.get(record.group) ?? {}, record);
      if (Object.keys(changed).length === 0) this.limits.delete(record.group);
      else this.limits.set(record.group, changed);
    } else if (value === null) this.paused.delete(fromUtf8(key));
    else this.paused.add(fromUtf8(key));
  }
}
