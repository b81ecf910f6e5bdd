import type { Epoch, Logger } from '@trunkline/kernel';
import { DEFAULT_LOG_CONFIG, type LogIdentity, LogManager } from '@trunkline/broker-log';
import { NodeDisk, compression, crc32c, nodeClock, readTextLines } from '@trunkline/platform';
import { ListOffsets, decodeRequestBody, decodeRequestHeader, encodeResponse } from '@trunkline/kafka-protocol';
import { type RecordBatch, batchesIn } from '@trunkline/kafka-records';

export async function append(dir: string, identity: LogIdentity, batch: RecordBatch, epoch: Epoch, logger: Logger) {
  const logs = await LogManager.open({ disk: new NodeDisk(), clock: nodeClock, crc32c, compression, logger, dir });
  const log = await logs.openLog(identity, DEFAULT_LOG_CONFIG);
  log.appendAsLeader(batch, epoch);
  await log.flush();
  await logs.close();
}

export function respond(frame: Uint8Array) {
  const { apiVersion, correlationId, body } = decodeRequestHeader(frame);
  const request = decodeRequestBody(ListOffsets, apiVersion, body);
  const chunks = encodeResponse(ListOffsets, apiVersion, correlationId, { topics: [] });
  return { request, chunks };
}

export function printRecords(bytes: Uint8Array) {
  for (const batch of batchesIn(bytes)) {
    for (const { offset, value } of batch.records(compression)) console.log(offset, value);
  }
}

export async function printLines(path: string) {
  for await (const { number, text } of readTextLines(path)) console.log(number, text);
}
