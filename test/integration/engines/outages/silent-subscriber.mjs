// A subscriber on a broker. It prints each event, and finishes it after SIGUSR2.
// Usage: silent-subscriber.mjs BOOTSTRAP
import { once } from 'node:events';
import { kafka } from '@trunkline/engine-kafka';

const engine = kafka({ brokers: [process.argv[2]] });
const released = once(process, 'SIGUSR2');
await engine.start();
await engine.subscribe(
  {
    channels: ['orders'],
    mode: { kind: 'group', group: 'billing' },
    order: 'key',
    concurrency: 8,
    from: 'latest',
    countsCrashes: true,
    lost: () => console.log('lost'),
  },
  async ({ partition }) => {
    console.log(`started ${partition}`);
    await released;
  },
);
console.log('ready');
