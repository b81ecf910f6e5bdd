// Replies to each record of one topic with a record on another.
import { batchesIn } from '@trunkline/records';
import { args, sendToParent } from '../lib/measure.mjs';
import { RawConnection, batchOf, fetchFrame, fetchedRecords, produceFrame } from '../lib/kafka-wire.mjs';

// In a cluster, the two topics can have different leaders.
const { port, publishPort = port, read, publish, inFlight } = args();
const frames = Array.from({ length: inFlight * 2 + 1 }, () => produceFrame(publish, 0, batchOf(1, 100)));
let next = 0;
let offset = 0;
const producer = await RawConnection.connect(publishPort, () => {});
const consumer = await RawConnection.connect(port, (frame) => {
  const records = fetchedRecords(frame);
  let arrived = 0;
  if (records !== null) {
    for (const batch of batchesIn(records)) {
      arrived += batch.lastOffset + 1 - offset;
      offset = batch.lastOffset + 1;
    }
  }
  consumer.send(fetchFrame(read, 0, offset, 5_000));
  for (; arrived > 0; arrived--) producer.send(frames[next++ % frames.length]);
});
consumer.send(fetchFrame(read, 0, 0, 5_000));
sendToParent('up');
