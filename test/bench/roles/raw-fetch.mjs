// Reads a topic from the beginning in chunks of up to 1 MB, repeatedly, for `ms`.
import { batchesIn } from '@trunkline/records';
import { args, nowMs, sendToParent } from '../lib/measure.mjs';
import { RawConnection, fetchFrame, fetchedRecords } from '../lib/kafka-wire.mjs';

const { port, topic, ms } = args();
let offset = 0;
let bytes = 0;
const startedMs = nowMs();
const consumer = await RawConnection.connect(port, (frame) => {
  const records = fetchedRecords(frame);
  if (records === null || records.byteLength === 0) offset = 0;
  else {
    bytes += records.byteLength;
    for (const batch of batchesIn(records)) offset = batch.lastOffset + 1;
  }
  const elapsedMs = nowMs() - startedMs;
  if (elapsedMs >= ms) {
    sendToParent({ mbPerSecond: bytes / elapsedMs / 1e3 });
    process.exit(0);
  }
  consumer.send(fetchFrame(topic, 0, offset, 0));
});
consumer.send(fetchFrame(topic, 0, 0, 0));
