/** Where a group is to continue in a partition. */
export interface PositionTarget {
  readonly channel: string;
  readonly partition: number;
  /** The message at this offset and all later ones are delivered, whether or not they were finished. */
  readonly offset: number;
}

/** A change of the positions of a group that owns partitions. */
export interface GroupMove {
  readonly group: string;
  readonly targets: readonly PositionTarget[];
  /**
   * Whether the move may skip messages before a target that the group has not finished. If false, a partition in which
   * the group has no position yet is left unchanged.
   */
  readonly skipsUnfinished: boolean;
  /**
   * Called for each target in whose partition the group had no position, so that the bus can warn that the group's name
   * may be wrong.
   */
  readonly onNoPosition?: (target: PositionTarget) => void;
}
