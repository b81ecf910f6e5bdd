import { type Crc32c, type Disk, asError, offset } from '@trunkline/kernel';
import { type Finding, type LogReport, readWhole } from '@trunkline/broker-log';
import { type LoadedImage, emptyImage, stepImage } from '../image/image-loader.js';
import { readHardState } from '../quorum/hard-state-file.js';
import { inventory, logName, readCleanEnd, snapshotName } from './metadata-files.js';
import { decodeBatch } from './record-codec.js';
import { type ScanRules, scanLog } from './scan.js';
import { decodeSnapshot } from './snapshot.js';

/** The result of checking a metadata log. */
export interface MetadataLogReport extends LogReport {
  /** The state at the end of the log, which may not all be committed. Undefined if the log has errors. */
  readonly image: LoadedImage | undefined;
}

/** Verifies and replays the latest snapshot and the log after it, up to the first error. It only reads. */
export async function checkMetadataLog(disk: Disk, dir: string, crc32c: Crc32c): Promise<MetadataLogReport> {
  const findings: Finding[] = [];
  const totals = { startOffset: 0, endOffset: 0, records: 0, bytes: 0 };
  let image = emptyImage('');
  let path = dir;
  try {
    const { logs, snapshots, clean } = await inventory(disk, dir);
    const hardState = await readHardState(disk, dir);
    const rules: ScanRules = { areSeveralInFlight: hardState !== undefined, epochMax: hardState?.epoch };
    const snapshotEnd = snapshots.at(-1);
    if (snapshotEnd !== undefined) {
      const prefix = snapshotName(snapshotEnd).replace(/-.*/, '-');
      const name = (await disk.list(dir)).findLast((each) => each.startsWith(prefix) && each.endsWith('.checkpoint'));
      path = `${dir}/${name}`;
      image = stepImage(image, decodeSnapshot(await readWhole(disk, path), crc32c), offset(snapshotEnd)).image;
      totals.startOffset = totals.endOffset = snapshotEnd;
    }
    const first = logs.findLast((base) => base <= totals.startOffset) ?? 0;
    for (const base of logs.filter((each) => each >= first)) {
      path = `${dir}/${logName(base)}`;
      if (base > totals.endOffset) throw new Error(`the log from offset ${totals.endOffset} to ${base} is missing`);
      const bytes = await readWhole(disk, path);
      const { batches, endByte, endOffset } = scanLog(bytes, base, crc32c, rules);
      const applied = batches.filter((batch) => !batch.isControl && batch.nextOffset > totals.endOffset);
      const records = applied.flatMap((batch) => decodeBatch(batch));
      totals.endOffset = Math.max(totals.endOffset, endOffset);
      totals.records += records.length;
      totals.bytes += endByte;
      image = stepImage(image, records, offset(totals.endOffset)).image;
      if (endByte === bytes.byteLength) continue;
      if (base !== logs.at(-1)) throw new Error(`it ends early, at byte ${endByte}, and other files follow it`);
      const message = `${path} ends at byte ${endByte} with an interrupted write, which the next start truncates`;
      findings.push({ severity: 'warning', message });
    }
    const cleanEnd = clean ? (await readCleanEnd(disk, dir)).endOffset : totals.endOffset;
    if (cleanEnd !== totals.endOffset) {
      throw new Error(`the log was shut down cleanly at offset ${cleanEnd}, but ends at ${totals.endOffset}`);
    }
    return { dir, ...totals, findings, image };
  } catch (reason) {
    findings.push({ severity: 'error', message: `${path} cannot be loaded: ${asError(reason).message}` });
    return { dir, ...totals, findings, image: undefined };
  }
}
