import { ApiError, type Crc32c, type Disk, asError } from '@trunkline/kernel';
import { readWhole, replaceFile } from '@trunkline/broker-log';
import type { MetadataRecord } from '../records.js';
import { decodeSnapshot, encodeSnapshot } from './snapshot.js';

const NAME = 'bootstrap.checkpoint';

/** Stores the records with which a new cluster's metadata starts, in Kafka's file and snapshot format. */
export function writeBootstrapRecords(
  disk: Disk,
  dir: string,
  records: readonly MetadataRecord[],
  crc32c: Crc32c,
): Promise<void> {
  return replaceFile(disk, dir, NAME, encodeSnapshot(records, 0, crc32c));
}

/** Reads the SCRAM credentials among those records. Rejects with KAFKA_STORAGE_ERROR if the file is damaged. */
export async function readBootstrapRecords(
  disk: Disk,
  dir: string,
  crc32c: Crc32c,
): Promise<readonly MetadataRecord[]> {
  if (!(await disk.list(dir)).includes(NAME)) return [];
  const bytes = await readWhole(disk, `${dir}/${NAME}`);
  try {
    return decodeSnapshot(bytes, crc32c).filter(({ kind }) => kind === 'scram-credential');
  } catch (cause) {
    const advice = 'it is needed only for the first start of a cluster, and can be removed after that';
    throw new ApiError('KAFKA_STORAGE_ERROR', `${dir}/${NAME} is damaged (${asError(cause).message}); ${advice}`, {
      cause,
    });
  }
}
