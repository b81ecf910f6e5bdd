// Reads a topic from the beginning in chunks of up to `bytesMax` (1 MB), repeatedly, for `ms`. `leaders` has the port of
// each partition's leader. Without it, the role reads partition 0 from `port`.
import { batchesIn } from '@trunkline/kafka-records';
import { args, nowMs, sendToParent } from '../lib/measure.mjs';
import { RawConnection, fetchFrame, fetchedRecords } from '../lib/kafka-wire.mjs';

const { port, leaders = [port], topic, bytesMax, ms } = args();
let bytes = 0;
const startedMs = nowMs();

for (const [partition, leader] of leaders.entries()) {
  let offset = 0;
  const consumer = await RawConnection.connect(leader, (frame) => {
    const records = fetchedRecords(frame);
    if (records === null || records.byteLength === 0) offset = 0;
    else {
      // Apache Kafka cuts the last batch at the limit and sends it again, so only whole batches count.
      for (const batch of batchesIn(records)) {
        offset = batch.lastOffset + 1;
        bytes += batch.sizeBytes;
      }
    }
    const elapsedMs = nowMs() - startedMs;
    if (elapsedMs >= ms) {
      sendToParent({ mbPerSecond: bytes / elapsedMs / 1e3 });
      process.exit(0);
    }
    consumer.send(fetchFrame(topic, partition, offset, 0, bytesMax));
  });
  consumer.send(fetchFrame(topic, partition, 0, 0, bytesMax));
}
