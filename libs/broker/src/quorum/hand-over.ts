import type { Clock } from '@trunkline/kernel';
import type { MetadataManager, QuorumMetadataLog } from '@trunkline/metadata';

export interface HandOverOptions {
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
export async function handOver({ quorum, metadata, clock, limitMs }: HandOverOptions): Promise<void> {
  const { role, voters, self } = quorum.status;
  if (role !== 'leader' || voters.length < 2) return;
  await new Promise<void>((resolve) => {
    const late = clock.after(limitMs, resolve);
    metadata.watchRole(({ leaderId }) => {
      if (leaderId === -1 || leaderId === self.id) return;
      late.cancel();
      resolve();
    });
    quorum.resign();
  });
}
