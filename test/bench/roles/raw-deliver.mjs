// Repeatedly publishes a 100-byte record and waits until a parked fetch delivers it. If `read` is another topic than
// `publish`, the record that arrives is the reply of raw-responder.mjs.
import { args, latencies, nowMs, sendToParent } from '../lib/measure.mjs';
import { RawConnection, batchOf, fetchFrame, fetchedRecords, produceFrame } from '../lib/kafka-wire.mjs';
import { batchesIn } from '@trunkline/records';

// In a cluster, the two topics can have different leaders.
const { port, readPort = port, publish, read, count, inFlight, warm = 500 } = args();
const sent = [];
const times = new Float64Array(count);
let received = 0;
let offset = 0;
let startedMs = 0;
const frames = Array.from({ length: inFlight * 2 + 1 }, () => produceFrame(publish, 0, batchOf(1, 100)));
let next = 0;
const fire = () => {
  sent.push(nowMs());
  producer.send(frames[next++ % frames.length]);
};
const producer = await RawConnection.connect(port, () => {});
const consumer = await RawConnection.connect(readPort, (frame) => {
  const records = fetchedRecords(frame);
  let arrived = 0;
  if (records !== null) {
    for (const batch of batchesIn(records)) {
      arrived += batch.lastOffset + 1 - offset;
      offset = batch.lastOffset + 1;
    }
  }
  consumer.send(fetchFrame(read, 0, offset, 5_000));
  for (; arrived > 0; arrived--) {
    const tookUs = (nowMs() - sent.shift()) * 1e3;
    if (received === warm) startedMs = nowMs();
    if (received >= warm) times[received - warm] = tookUs;
    received += 1;
    if (received === count + warm) {
      sendToParent({ ...latencies(times), perSecond: (count / (nowMs() - startedMs)) * 1e3 });
      return;
    }
    fire();
  }
});
consumer.send(fetchFrame(read, 0, 0, 5_000));
for (let index = 0; index < inFlight; index++) fire();
