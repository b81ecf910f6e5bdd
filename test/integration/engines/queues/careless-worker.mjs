// A worker whose jobs block the event loop or wait, and read their signal only if they are told to.
// Usage: careless-worker.mjs OPTIONS_AS_JSON
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { Bus, json, queue } from '@trunkline/bus';
import { nodeClock, nodeRandom } from '@trunkline/platform';

const { name, engineName, engineOptions, workOptions } = JSON.parse(process.argv[2]);
const engine = (await import(`@trunkline/engine-${engineName}`))[engineName](engineOptions);
const bus = new Bus({ service: 'worker', engine, clock: nodeClock, random: nodeRandom });
const mayFinish = once(process, 'SIGUSR2');

async function run({ blocksMs = [], waits, readsSignal }, message) {
  console.log(`start ${message.jobId} ${message.attempt}`);
  if (readsSignal) message.signal.addEventListener('abort', () => console.log(`abort ${message.jobId}`));
  for (const ms of blocksMs) {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
    await sleep(1);
  }
  if (waits) await mayFinish;
}

bus.work(queue(name, json(), { tracked: true, retry: { attempts: 1 } }), run, workOptions);
await bus.start();
console.log('ready');
