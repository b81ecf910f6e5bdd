import type { Progress } from '@trunkline/bus/engine';

/** The position and progress of a partition. */
export interface PartitionState {
  readonly offset: number;
  readonly progress: Progress;
  /** Lets the next owner detect that the log has lost records that `offset` and `progress` refer to. */
  readonly leaderEpoch: number;
  /** The encoded progress, used to detect changes. */
  readonly text: string;
}

export function hasChanged(state: PartitionState, before: PartitionState | undefined): boolean {
  return state.offset !== before?.offset || state.text !== before.text;
}

/** Whether messages have finished since `before`. */
export function hasFinished(state: PartitionState, before: PartitionState | undefined): boolean {
  return state.offset !== before?.offset || (state.progress.finished.length > 0 && state.text !== before.text);
}
