import { JOB_HEADER, isInternalId } from '@trunkline/job-store';
import type { Compression } from '@trunkline/kernel';
import { NamedHeaders, type RecordBatch, RecordCursor } from '@trunkline/kafka-records';

/** Whether a batch has only schedules and seals. */
export function isInternalBatch(batch: RecordBatch, compression: Compression): boolean {
  const cursor = new RecordCursor(batch, batch.recordBytes(compression));
  while (cursor.next()) {
    if (!isInternalId(new NamedHeaders(cursor.bytes, cursor.headersAt, cursor.end).get(JOB_HEADER.id))) return false;
  }
  return true;
}
