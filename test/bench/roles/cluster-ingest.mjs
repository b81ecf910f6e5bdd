// Produces batches to each partition's leader for `ms`, over `connections` connections with `window` requests in flight
// on each. Reports the throughput and the longest time that any partition went without an acknowledgement.
import { Produce, decodeResponse } from '@trunkline/kafka-protocol';
import { RawConnection, batchOf, produceFrame } from '../lib/kafka-wire.mjs';
import { args, nowMs, sendToParent } from '../lib/measure.mjs';

const { topic, leaders, connections, window, ms, records, size } = args();
const WARM_MS = 1_000;
const measureFromMs = nowMs() + WARM_MS;
let acknowledged = 0;
let lastMs = measureFromMs;
let longestStallMs = 0;
const lastAckMs = leaders.map(() => measureFromMs);

function onAcknowledged(partition, frame) {
  const { errorCode } = decodeResponse(Produce, 9, frame).body.responses[0].partitionResponses[0];
  if (errorCode !== 0) throw new Error(`Produce: error ${errorCode}`);
  lastMs = nowMs();
  if (lastMs < measureFromMs) return;
  acknowledged += 1;
  longestStallMs = Math.max(longestStallMs, lastMs - Math.min(...lastAckMs));
  lastAckMs[partition] = lastMs;
  if (lastMs < measureFromMs + ms) return;
  const elapsedMs = lastMs - measureFromMs;
  sendToParent({ mbPerSecond: (acknowledged * records * size) / elapsedMs / 1e3, longestStallMs });
  process.exit(0);
}

for (const [partition, port] of leaders.entries()) {
  for (let connection = 0; connection < connections; connection++) {
    // Rotate through the frames, so that none is modified while it waits to be written.
    const frames = Array.from({ length: window + 1 }, () => produceFrame(topic, partition, batchOf(records, size)));
    let next = 0;
    const raw = await RawConnection.connect(port, (frame) => {
      onAcknowledged(partition, frame);
      raw.send(frames[next++ % frames.length]);
    });
    for (let index = 0; index < window; index++) raw.send(frames[next++ % frames.length]);
  }
}
