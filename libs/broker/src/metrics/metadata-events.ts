import type { NodeId } from '@trunkline/kernel';
import { LEADER_RECOVERY_STATES, type MetadataDelta, type PartitionImage } from '@trunkline/broker-metadata';

/** Counts partition events since startup, derived from metadata changes. */
export class MetadataEvents {
  /** Changes in which a replica that stays assigned left the ISR of a partition that this node leads. */
  isrShrinks = 0;
  /** Changes in which a replica joined the ISR of a partition that this node leads. */
  isrExpands = 0;
  /** Elections in the whole cluster of a leader that may lack acknowledged records. */
  uncleanElections = 0;

  constructor(private readonly nodeId: NodeId) {}

  /** Visits only the changed partitions. */
  apply({ changedTopics }: Pick<MetadataDelta, 'changedTopics'>): void {
    for (const { before, after, partitions } of changedTopics) {
      for (const index of partitions) {
        const [was, is] = [before.partitions[index], after.partitions[index]];
        if (was !== undefined && is !== undefined) this.#changed(was, is);
      }
    }
  }

  #changed(was: PartitionImage, is: PartitionImage): void {
    if (isUnclean(was, is)) this.uncleanElections += 1;
    if (is.leader !== this.nodeId) return;
    if (was.isr.some((id) => !is.isr.includes(id) && is.replicas.includes(id))) this.isrShrinks += 1;
    if (is.isr.some((id) => !was.isr.includes(id))) this.isrExpands += 1;
  }
}

/** The new leader was neither in sync nor eligible (KIP-966). */
function isUnclean(was: PartitionImage, is: PartitionImage): boolean {
  if (is.leader < 0 || is.leader === was.leader) return false;
  const isRecovering = is.leaderRecoveryState === LEADER_RECOVERY_STATES.recovering;
  return isRecovering && !was.isr.includes(is.leader) && !was.elr.includes(is.leader);
}
