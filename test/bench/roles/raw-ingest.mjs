// Produces 16 KB batches over one connection for `ms`, with `window` requests in flight.
import { args, nowMs, sendToParent } from '../lib/measure.mjs';
import { RawConnection, batchOf, produceFrame } from '../lib/kafka-wire.mjs';

const { port, topic, partitions, window, ms, size } = args();
let acknowledged = 0;
let startedMs = 0;
let frameBytes = 0;
let next = 0;
// Rotate through the frames, so that none is modified while it waits to be written.
const frames = Array.from({ length: window + 1 }, (_, index) =>
  produceFrame(topic, index % partitions, batchOf(Math.max(1, Math.round(size / 1_030)), 1_000)),
);
frameBytes = frames[0].length;
const raw = await RawConnection.connect(port, () => {
  acknowledged += 1;
  const elapsedMs = nowMs() - startedMs;
  if (elapsedMs >= ms) {
    sendToParent({
      mbPerSecond: (acknowledged * frameBytes) / elapsedMs / 1e3,
      perSecond: (acknowledged / elapsedMs) * 1e3,
    });
    process.exit(0);
  }
  raw.send(frames[next++ % frames.length]);
});
startedMs = nowMs();
for (let index = 0; index < window; index++) raw.send(frames[next++ % frames.length]);
