// Sends messages through Redis Streams to a consumer group in the same process, `inFlight` at a time. It uses either
// the Redis engine or plain ioredis with XADD, XREADGROUP and XACK.
import { redis } from '@trunkline/engine-redis';
import { Redis } from 'ioredis';
import { args, timeOperations, sendToParent } from '../lib/measure.mjs';

const { port, engine, count, inFlight } = args();
const WARM = 1_000;
const padding = 'x'.repeat(96);
const waiting = new Map();
const arrived = (value) => {
  const id = value.toString('latin1', 0, 8);
  waiting.get(id)?.();
  waiting.delete(id);
};

const send = engine ? await startEngine() : await startIoredis();
let sent = 0;
const operation = () => {
  const id = String(++sent).padStart(8, '0');
  return new Promise((resolve, reject) => {
    waiting.set(id, resolve);
    send(Buffer.from(id + padding)).catch(reject);
  });
};
await timeOperations(WARM, inFlight, operation);
sendToParent(await timeOperations(count, inFlight, operation));
process.exit(0);

async function startEngine() {
  const bus = redis({ url: `redis://127.0.0.1:${port}` });
  const channel = 'flow';
  await bus.start();
  await bus.ensure([{ channel, partitions: 1 }]);
  const mode = { kind: 'group', group: 'group' };
  const options = { channels: [channel], mode, order: 'none', concurrency: 100, from: 'earliest' };
  await bus.subscribe(options, async ({ value }) => arrived(value));
  return (value) => bus.publish([{ channel, value, headers: new Map() }]);
}

async function startIoredis() {
  const writer = new Redis(port, '127.0.0.1');
  const reader = new Redis(port, '127.0.0.1');
  await writer.xgroup('CREATE', 'stream', 'group', '$', 'MKSTREAM');
  void (async () => {
    const from = ['GROUP', 'group', 'one', 'COUNT', 100, 'BLOCK', 5_000, 'STREAMS', 'stream', '>'];
    for (;;) {
      const [[, entries]] = (await reader.xreadgroupBuffer(...from)) ?? [['stream', []]];
      for (const [, fields] of entries) arrived(fields[1]);
      if (entries.length > 0) void writer.xack('stream', 'group', ...entries.map(([id]) => id));
    }
  })();
  return (value) => writer.xadd('stream', '*', 'p', value);
}
