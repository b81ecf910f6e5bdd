import { asError, type Logger, type Offset, offset } from '@trunkline/kernel';
import type { Partition } from '../partition.js';
import type { LostRecords } from './lost-records.js';
import type { RecoveryDirectories } from './replica-recovery.js';

/**
 * Copies a follower's records from `to` on before they are truncated, if it knows some of them to be committed and its
 * topic syncs. Only a leader that has lost records causes that, or an old copy of this log with an uncommitted tail.
 * Never rejects, because replication has to continue.
 */
export async function keepCommitted(
  directories: Pick<RecoveryDirectories, 'logsOf'>,
  lostRecords: Pick<LostRecords, 'wasDamaged'>,
  logger: Logger,
  { topic, topicId, index, name, log, config, highWatermark, leader }: Partition,
  to: Offset,
): Promise<void> {
  const from = offset(Math.max(to, log.startOffset));
  const identity = { topic, topicId, partition: index };
  const logs = directories.logsOf(identity);
  if (from >= highWatermark || config.flush !== 'group-commit' || logs === undefined) return;
  const outcome = await logs.keptTails.keep(identity, log, from).then(
    ({ dir, endOffset }) => `offsets ${from} to ${endOffset - 1} are kept in ${dir}`,
    (reason: unknown) => `they could not be kept: ${asError(reason).message}`,
  );
  const range = `offsets ${from} to ${highWatermark - 1} of ${name}, which its leader, node ${leader}, does not have`;
  if (lostRecords.wasDamaged(identity))
    logger.warn(`truncating ${range}; this copy was damaged, so they may never have been committed; ${outcome}`);
  else logger.error(`truncating the committed ${range}; ${outcome}`);
}
