// A service that responds to `calls` and subscribes to `topics`, and receives nothing. It reports its start, and responds
// to each message of its parent once its health is `up`.
import { setTimeout as sleep } from 'node:timers/promises';
import { call, json, topic } from '@trunkline/bus';
import { createBus } from '../lib/create-bus.mjs';
import { args, sendToParent } from '../lib/measure.mjs';

const POLL_MS = 100;
const { calls, topics, ...settings } = args();
const bus = createBus(settings);
for (const name of calls) bus.respond(call(name, { request: json(), reply: json() }), (request) => request);
for (const name of topics) bus.subscribe(topic(name, json()), () => {});
await bus.start();

process.on('message', async () => {
  while (bus.health().status !== 'up') await sleep(POLL_MS);
  sendToParent('up');
});
sendToParent('started');
