// An app with 10 subscribers, 10 workers, 5 responders and 3 schedules, which starts and stops on request.
// On BullMQ it has only the workers and schedules.
import { setTimeout as sleep } from 'node:timers/promises';
import { call, cron, json, queue, topic } from '@trunkline/bus';
import { Queue, Worker } from 'bullmq';
import { createBus, internalsOf } from '../lib/create-bus.mjs';
import { args, sendToParent } from '../lib/measure.mjs';

const { system, port } = args();
const DAILY = '0 3 * * *';
const names = (kind, length) => Array.from({ length }, (_, index) => `${kind}-${index}`);
const handle = async () => {};

async function startTrunkline() {
  const bus = createBus({ system, port });
  const subscribers = names('topic', 10).map((name) => bus.subscribe(topic(name, json()), handle));
  for (const name of names('queue', 10)) bus.work(queue(name, json(), { tracked: true }), handle);
  for (const name of names('call', 5)) bus.respond(call(name, { request: json(), reply: json() }), handle);
  for (const name of names('schedule', 3)) bus.schedule(name, cron(DAILY), handle);
  // As in a Nest app, the handlers start after the bus.
  internalsOf(bus).handlerControl.hold();
  await bus.start();
  await internalsOf(bus).handlerControl.activate();
  // A start does not wait for a slow rebalance, which would lower the count on a busy machine.
  while (subscribers.some((subscriber) => subscriber.health().assigned.length === 0)) await sleep(10);
  return [bus];
}

async function startBullMq() {
  const options = { connection: { host: '127.0.0.1', port } };
  const queues = names('queue', 10).map((name) => new Queue(name, options));
  const all = [...queues, ...queues.map(({ name }) => new Worker(name, handle, options))];
  await Promise.all([
    ...all.map((each) => each.waitUntilReady()),
    ...names('schedule', 3).map((name) => queues[0].upsertJobScheduler(name, { pattern: DAILY })),
  ]);
  return all;
}

let opened;
async function run(command) {
  if (command === 'start') opened = await (system === 'bullmq' ? startBullMq() : startTrunkline());
  else await Promise.all(opened.map((each) => each.close()));
  sendToParent('done');
}

process.on('message', (command) => void run(command));
sendToParent('loaded');
