import type { Inspector, ServerState } from '../../core/port/inspection.js';
import { ControlledGroups } from '../admin/controlled-groups.js';
import { offsetsUnknown, storedRanges } from './ranges.js';

/** Follows the channel in which the bus records the pauses and limits of groups. Each record is read once. */
export class GroupControls {
  #known = { end: 0, groups: new ControlledGroups() };

  constructor(
    private readonly inspector: Inspector,
    private readonly channel: string,
  ) {}

  /** Set while the channel has no leader, or its offsets are unknown for another reason. */
  whyUnavailable({ topics }: ServerState): string | undefined {
    return storedRanges(topics.get(this.channel)) === undefined ? offsetsUnknown(this.channel).detail : undefined;
  }

  /** Rejects if the channel cannot be read, because any group may then be paused. */
  async load({ topics }: ServerState, signal: AbortSignal): Promise<ControlledGroups> {
    const ranges = storedRanges(topics.get(this.channel));
    if (ranges === undefined) throw offsetsUnknown(this.channel);
    const [range] = ranges;
    if (range === undefined) return new ControlledGroups();
    const known = this.#known.end <= range.end ? this.#known : undefined; // Else the channel was created again.
    const groups = new ControlledGroups(known?.groups);
    const unread = { ...range, start: Math.max(range.start, known?.end ?? 0) };
    for await (const record of this.inspector.read([unread], signal)) groups.add(record);
    this.#known = { end: range.end, groups };
    return groups;
  }
}
