// A member of a group on Redis. It finishes what begins with `quick`, and all else once it is sent SIGUSR2; it says when
// it has lost all partitions.
// `redis-member.mjs URL CHANNEL GROUP LEASE_MS`
import { redis } from '@trunkline/engine-redis';

const [url, channel, group, leaseMs] = process.argv.slice(2);
const engine = redis({ url, leaseMs: Number(leaseMs) });
const released = new Promise((resolve) => process.once('SIGUSR2', resolve));
let had = 0;
await engine.start();
const subscription = await engine.subscribe(
  { channels: [channel], mode: { kind: 'group', group }, order: 'key', concurrency: 8, from: 'earliest' },
  async ({ value }) => {
    const text = Buffer.from(value).toString();
    had ||= 1; // It may be stopped before it has looked.
    console.log(`begun ${text}`);
    if (!text.startsWith('quick')) await released;
    console.log(`finished ${text}`);
  },
);
console.log('ready');
setInterval(() => {
  const has = subscription.status().assigned.length;
  if (had > 0 && has === 0) console.log('has nothing');
  had = has;
}, 10);
