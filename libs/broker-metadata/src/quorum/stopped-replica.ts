import { ApiError, type Crc32c, type Disk } from '@trunkline/kernel';
import { readWhole } from '@trunkline/broker-log';
import type { Voter } from '@trunkline/broker-raft';
import type { LoadedImage } from '../image/image-loader.js';
import { checkMetadataLog } from '../storage/check-metadata-log.js';
import { inventory, logName } from '../storage/metadata-files.js';
import { scanLog } from '../storage/scan.js';
import { controlOf } from './control-batches.js';
import { readHardState } from './hard-state-file.js';
import { RaftSnapshots } from './raft-snapshots.js';

/** The state at the end of a replica's log, which may not all be committed. */
export interface StoppedReplica {
  readonly image: LoadedImage;
  readonly voters: readonly Voter[];
  /** The latest epoch that the replica has seen. */
  readonly epoch: number;
  /** The epoch of its last record. */
  readonly lastEpoch: number;
  readonly needsRepair: boolean;
}

/** Reads the metadata log of a stopped cluster node, and writes nothing. Rejects with an ApiError if it is damaged. */
export async function readStoppedReplica(disk: Disk, dir: string, crc32c: Crc32c): Promise<StoppedReplica> {
  const { image, findings, startOffset } = await checkMetadataLog(disk, dir, crc32c);
  if (image === undefined) throw new ApiError('KAFKA_STORAGE_ERROR', findings.map(({ message }) => message).join('; '));
  const hardState = await readHardState(disk, dir);
  const snapshots = new RaftSnapshots(disk, dir, crc32c);
  await snapshots.open();
  const snapshot = snapshots.ids.at(-1);
  let voters = snapshot === undefined ? [] : (await snapshots.load(snapshot)).voters;
  let lastEpoch: number = snapshot?.epoch ?? 0;
  const { logs } = await inventory(disk, dir);
  const first = logs.findLast((base) => base <= startOffset) ?? 0;
  for (const base of logs.filter((each) => each >= first)) {
    const bytes = await readWhole(disk, `${dir}/${logName(base)}`);
    for (const batch of scanLog(bytes, base, crc32c, { areSeveralInFlight: true, epochMax: hardState?.epoch })
      .batches) {
      if (batch.baseOffset < startOffset) continue;
      lastEpoch = batch.leaderEpoch;
      const control = controlOf(batch);
      if (control?.kind === 'voters') voters = control.voters;
    }
  }
  const epoch = Math.max(lastEpoch, hardState?.epoch ?? 0);
  return { image, voters, epoch, lastEpoch, needsRepair: hardState?.needsRepair === true };
}
