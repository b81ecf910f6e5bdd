// The load of this folder's specs: events, jobs and calls. It writes what happens to a journal outside the mock disk.
// Each sender pauses for the last argument, in milliseconds; with `never`, the process only handles messages.
// On SIGUSR2 it stops sending, adds what the server has stored to the journal, and prints `done`.
import { appendFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { Bus, call, json, queue, topic } from '@trunkline/bus';
import { embedded } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { redis } from '@trunkline/engine-redis';
import { nodeClock, nodeRandom } from '@trunkline/platform';

const KEYS = ['a', 'b', 'c', 'd'];
const [journal, engineName, engineOptions, pause = '50'] = process.argv.slice(2);
const Events = topic('events', json(), { partitions: 2 });
const Jobs = queue('jobs', json(), { tracked: true, keepFinishedCount: 1_000_000 });
const Echo = call('echo', { request: json(), reply: json() });

const note = (type, id) => appendFileSync(journal, `${JSON.stringify({ type, id, atMs: Date.now() })}\n`);
const warn = (message) => note('warning', message);
const logger = { debug() {}, info() {}, warn, error: warn, child: () => logger };
const engine = { embedded, kafka, redis }[engineName](JSON.parse(engineOptions));
const bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom, logger });

async function handle({ id }) {
  note('ran', id);
  await sleep(Math.random() * 10);
}

bus.subscribe(Events, handle);
bus.work(Jobs, handle);
bus.respond(Echo, ({ id }) => id);
await bus.start();

const SENDS = {
  event: (payload, key) => bus.publish(Events, payload, { key }),
  async call(payload) {
    const reply = await bus.request(Echo, payload, { timeoutMs: 2_000 });
    if (reply !== payload.id) note('misdirected', payload.id);
  },
  async job(payload, key) {
    await bus.enqueue(Jobs, payload, { id: payload.id, key });
    const result = bus.job(Jobs, payload.id).result({ timeoutMs: 10_000 });
    result.then(() => note('finished', payload.id)).catch(() => {});
  },
};
let isSending = pause !== 'never';

async function send(pattern, key) {
  for (let number = 0; isSending; number++) {
    const id = `${pattern}-${key}-${process.pid}-${number}`;
    // Payloads of up to several sectors can be torn.
    const sending = SENDS[pattern]({ id, filler: 'x'.repeat(Math.random() * 3_000) }, key);
    await sending.then(() => note('acknowledged', id)).catch(() => {});
    await sleep(Number(pause));
  }
}

const senders = Object.keys(SENDS).flatMap((pattern) => KEYS.map((key) => send(pattern, key)));
process.once('SIGUSR2', async () => {
  isSending = false;
  await Promise.all(senders);
  while ((await bus.backlog(Jobs)).jobs > 0) await sleep(100);
  for await (const { payload } of bus.history(Events)) note('stored', payload.id);
  let cursor;
  do {
    const page = await bus.jobs(Jobs).list({ state: 'completed', limit: 500, cursor });
    for (const { id } of page.jobs) note('stored', id);
    ({ cursor } = page);
  } while (cursor !== undefined);
  console.log('done');
});
console.log('ready');
