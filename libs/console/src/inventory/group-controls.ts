import type { GroupLimits } from '@trunkline/bus';
import { decodeLimitRecord, withLimit } from '@trunkline/bus/engine';
import { fromUtf8 } from '@trunkline/kernel';
import { type ClusterState, type Source, storedRanges } from './source.js';

/** The paused groups, and the stored limits of those that have any. */
export interface ControlledGroups {
  readonly paused: ReadonlySet<string>;
  readonly limits: ReadonlyMap<string, GroupLimits>;
}

const NONE: ControlledGroups = { paused: new Set(), limits: new Map() };

/** Follows the channel in which the bus records the pauses and limits of groups. Each record is read once. */
export class GroupControls {
  #known: ControlledGroups & { readonly end: number } = { end: 0, ...NONE };

  constructor(
    private readonly source: Source,
    private readonly channel: string,
  ) {}

  async load({ topics }: ClusterState, signal: AbortSignal): Promise<ControlledGroups> {
    const [range] = storedRanges(topics.get(this.channel));
    if (range === undefined) return NONE;
    const known = this.#known.end <= range.end ? this.#known : undefined; // Else the channel was created again.
    const [paused, limits] = [new Set(known?.paused), new Map(known?.limits)];
    const unread = { ...range, start: Math.max(range.start, known?.end ?? 0) };
    for await (const { key, value } of this.source.read([unread], signal)) {
      if (key === null) continue;
      const record = decodeLimitRecord(key, value);
      if (record !== undefined) {
        const changed = withLimit(limits.get(record.group) ?? {}, record);
        if (Object.keys(changed).length === 0) limits.delete(record.group);
        else limits.set(record.group, changed);
      } else if (value === null) paused.delete(fromUtf8(key));
      else paused.add(fromUtf8(key));
    }
    this.#known = { end: range.end, paused, limits };
    return this.#known;
  }
}
