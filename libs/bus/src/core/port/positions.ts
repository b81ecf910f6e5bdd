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
  /** Whether unfinished messages before a target are skipped. Otherwise, a partition without a position is left as it is. */
  readonly skipsUnfinished: boolean;
  /** Called for each target in whose partition the group had no position, so that the bus can warn about a wrong name. */
  readonly onNoPosition?: (target: PositionTarget) => void;
}
