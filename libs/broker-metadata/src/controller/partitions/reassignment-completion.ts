import type { NodeId } from '@trunkline/kernel';

/** A partition's replicas and its reassignment state. */
export interface Assignment {
  readonly isr: readonly NodeId[];
  /** All current replicas, including those being removed. */
  readonly replicas: readonly NodeId[];
  readonly removingReplicas: readonly NodeId[];
  readonly addingReplicas: readonly NodeId[];
}

/** Whether a reassignment is in progress. */
export function isReassigning({
  removingReplicas,
  addingReplicas,
}: Pick<Assignment, 'removingReplicas' | 'addingReplicas'>): boolean {
  return removingReplicas.length > 0 || addingReplicas.length > 0;
}

/**
 * Completes a reassignment once all added replicas are in sync, by dropping the removed ones. Otherwise it returns the
 * assignment unchanged.
 *
 * It also waits while completion would shrink the ISR below min.insync.replicas. If the replication factor decreases,
 * it waits until all remaining replicas are in sync.
 */
export function settledReassignment(assignment: Assignment, minIsr: number): Assignment {
  if (!isReassigning(assignment)) return assignment;
  const { isr, replicas, removingReplicas, addingReplicas } = assignment;
  const staying = (ids: readonly NodeId[]): readonly NodeId[] => ids.filter((id) => !removingReplicas.includes(id));
  const completed: Assignment = {
    isr: staying(isr),
    replicas: staying(replicas),
    removingReplicas: [],
    addingReplicas: [],
  };
  if (completed.isr.length === 0 || !addingReplicas.every((id) => completed.isr.includes(id))) return assignment;
  const allInSync = completed.replicas.every((id) => completed.isr.includes(id));
  if (addingReplicas.length < removingReplicas.length && !allInSync) return assignment;
  const shrinksBelowMinimum =
    completed.isr.length < isr.length && completed.isr.length < Math.min(minIsr, completed.replicas.length);
  return shrinksBelowMinimum ? assignment : completed;
}
