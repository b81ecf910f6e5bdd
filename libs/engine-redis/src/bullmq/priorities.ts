/** Trunkline's level for each priority of BullMQ. In both, a smaller number runs first. */
export type PriorityMap = ReadonlyMap<number, number>;

/**
 * Gives the last of `priorities` the lowest level, which is that of new jobs without a priority, and each earlier one
 * the next higher level. Those that do not fit share level 1. The levels in `fixed` are kept, and the others stay in
 * order with them.
 */
export function mapPriorities(priorities: Iterable<number>, levels: number, fixed: PriorityMap): PriorityMap {
  const sorted = [...new Set([...priorities, ...fixed.keys()])].sort((a, b) => a - b);
  const floors: number[] = [];
  for (const priority of sorted) floors.push(fixed.get(priority) ?? floors.at(-1) ?? 1);
  const entries: [number, number][] = [];
  let next = levels;
  for (let at = sorted.length - 1; at >= 0; at--) {
    const level = Math.min(fixed.get(sorted[at]!) ?? Math.max(next, floors[at]!), levels);
    entries.push([sorted[at]!, level]);
    next = level - 1;
  }
  return new Map(entries.reverse());
}
