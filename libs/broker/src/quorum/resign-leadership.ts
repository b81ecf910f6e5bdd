import type { Clock } from '@trunkline/kernel';
import type { MetadataManager, QuorumMetadataLog } from '@trunkline/broker-metadata';

export interface ResignOptions {
  readonly quorum: QuorumMetadataLog;
  readonly metadata: MetadataManager;
  readonly clock: Clock;
  /** Bounds the wait, because there may be no node to take over. */
  readonly limitMs: number;
}

/**
 * Resigns the quorum leadership if this node has it, and resolves when another node has taken over or after `limitMs`.
 * A planned shutdown therefore does not leave the cluster without a controller for an election timeout. Never rejects.
 */
export async function resignLeadership({ quorum, metadata, clock, limitMs }: ResignOptions): Promise<void> {
  const { role, voters, self } = quorum.status;
  if (role !== 'leader' || voters.length < 2) return;
  await new Promise<void>((resolve) => {
    const timeout = clock.after(limitMs, resolve);
    metadata.watchRole(({ leaderId }) => {
      if (leaderId === -1 || leaderId === self.id) return;
      timeout.cancel();
      resolve();
    });
    quorum.resign();
  });
}
