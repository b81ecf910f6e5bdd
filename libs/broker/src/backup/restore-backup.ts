import { type Uuid, epoch, nodeId, offset, silentLogger } from '@trunkline/kernel';
import { DEFAULT_LOG_CONFIG, PartitionLog } from '@trunkline/broker-log';
import { type MetadataRecord, TRANSACTION_STATE_TOPIC, seedSingleNodeLog } from '@trunkline/broker-metadata';
import { METADATA_DIR } from '../directories/metadata-directory.js';
import { PRODUCER_ID_GAP, nextProducerIdOf, advanceEpochsAndProducerIds } from '../quorum/history-gaps.js';
import { expiredTopicsOf, unlimitedRetention } from './expired-topics.js';
import { TransactionFencer } from './fence-transactions.js';
import { forEachLimited } from './for-each-limited.js';
import type { BackupSummary, StoredLog } from './manifest.js';
import type { BackupDependencies } from './ports.js';
import { fillDirectory, requireUnused } from './restore-target.js';
import { type VerifyOptions, progressOf, readLog, verifyBackup } from './verify-backup.js';

export interface RestoreOptions extends VerifyOptions {
  /** A directory that is missing or empty. */
  readonly dataDir: string;
  /** Checks the directory and verifies the backup, and writes nothing. */
  readonly dryRun?: boolean;
  /** Sets `retention.ms=-1` on the result's `expiredTopics`, so that their records can be read. Default: false. */
  readonly keepExpired?: boolean;
}

export interface RestoreResult extends BackupSummary {
  /** The topics with records that retention deletes minutes after the broker's start, unless `keepExpired` is set. */
  readonly expiredTopics: readonly string[];
}

interface RestoreContext {
  readonly dataDir: string;
  readonly onChunk: (bytes: number) => void;
  readonly unusedProducerId: () => bigint;
}

/** Bounds the write queue while the fencing records are appended. */
const FENCING_BATCHES_PER_FLUSH = 1_000;

/** Verifies a backup, and then writes it as the data directory of a single node. After an interruption, run it again. */
export async function restoreBackup(deps: BackupDependencies, options: RestoreOptions): Promise<RestoreResult> {
  const { disk, random, crc32c } = deps;
  const { dataDir } = options;
  await requireUnused(disk, dataDir);
  const backup = await verifyBackup(deps, options);
  const { summary, manifest } = backup;
  const expiredTopics = expiredTopicsOf(backup, deps.clock.nowMs());
  if (options.dryRun === true) return { ...summary, expiredTopics };
  const records = [...backup.records, ...(options.keepExpired === true ? expiredTopics.map(unlimitedRetention) : [])];
  const identity = { clusterId: manifest.clusterId, nodeId: nodeId(manifest.nodeId), directoryId: random.uuid() };
  // The lost history has the first gap of producer ids, and the transactional ids take theirs from a second one.
  let producerId = nextProducerIdOf(records) + PRODUCER_ID_GAP;
  const context = {
    dataDir,
    onChunk: progressOf('restoring', manifest, options),
    unusedProducerId: () => producerId++,
  };
  await fillDirectory(disk, dataDir, identity, async () => {
    await forEachLimited(manifest.logs, (log) => restoreLog(deps, log, context));
    await seedSingleNodeLog({
      disk,
      crc32c,
      dir: `${dataDir}/${METADATA_DIR}`,
      records: advanceEpochsAndProducerIds(records, 2n * PRODUCER_ID_GAP).map((record) =>
        inDirectory(record, identity.directoryId),
      ),
      endOffset: manifest.metadataEndOffset,
      timestampMs: manifest.timestampMs,
    });
  });
  return { ...summary, expiredTopics };
}

/** Appends the batches as a follower would, which rebuilds the indexes, the epochs and the producer state. */
async function restoreLog(deps: BackupDependencies, stored: StoredLog, context: RestoreContext): Promise<void> {
  const { disk, clock, crc32c, compression } = deps;
  const { topic, topicId, partition, startOffset, segmentBytes } = stored;
  const log = await PartitionLog.open({
    disk,
    clock,
    crc32c,
    compression,
    logger: silentLogger,
    dir: `${context.dataDir}/${topic}-${partition}`,
    identity: { topic, topicId, partition },
    config: { ...DEFAULT_LOG_CONFIG, segmentBytesMax: segmentBytes },
    clean: false,
  });
  log.replicatedEnd = () => log.durableEnd;
  const fencer = topic === TRANSACTION_STATE_TOPIC ? new TransactionFencer() : undefined;
  try {
    await readLog(deps, stored, async (batches, bytes) => {
      const { baseOffset } = batches[0]!; // The start offset may be inside the first batch.
      if (log.endOffset < baseOffset) await log.restartAt(baseOffset);
      fencer?.replay(batches);
      log.appendAsFollower(batches);
      await log.flush();
      context.onChunk(bytes);
    });
    if (log.endOffset < startOffset) await log.restartAt(offset(startOffset));
    await log.advanceStartOffset(offset(startOffset));
    const lastEpoch = log.epochForOffset(log.endOffset) ?? epoch(0);
    for (const batch of fencer?.fencingBatches(context.unusedProducerId, clock.nowMs(), crc32c) ?? []) {
      if (log.appendAsLeader(batch, lastEpoch).baseOffset % FENCING_BATCHES_PER_FLUSH === 0) await log.flush();
    }
    await log.flush();
  } catch (reason) {
    await log.abandon();
    throw reason;
  }
  await log.close();
}

/** The broker may have had several directories, and the restored one has a new id. */
function inDirectory(record: MetadataRecord, directoryId: Uuid): MetadataRecord {
  if (record.kind === 'register-broker') return { ...record, logDirs: [directoryId] };
  return record.kind === 'partition' ? { ...record, directories: record.replicas.map(() => directoryId) } : record;
}
