import { ControlledGroups } from '@trunkline/bus/internal';
import { type ClusterState, type Source, storedRanges } from './source.js';

/** Follows the channel in which the bus records the pauses and limits of groups. Each record is read once. */
export class GroupControls {
  #known = { end: 0, groups: new ControlledGroups() };

  constructor(
    private readonly source: Source,
    private readonly channel: string,
  ) {}

  async load({ topics }: ClusterState, signal: AbortSignal): Promise<ControlledGroups> {
    const [range] = storedRanges(topics.get(this.channel));
    if (range === undefined) return new ControlledGroups();
    const known = this.#known.end <= range.end ? this.#known : undefined; // Else the channel was created again.
    const groups = new ControlledGroups(known?.groups);
    const unread = { ...range, start: Math.max(range.start, known?.end ?? 0) };
    for await (const record of this.source.read([unread], signal)) groups.add(record);
    this.#known = { end: range.end, groups };
    return groups;
  }
}
