// A caller or responder with default settings, bundled with either version of the libraries. It reports every run of a
// request, and the outcome of every call.
import { setTimeout as sleep } from 'node:timers/promises';
import { Bus, call, json } from '@trunkline/bus';
import { kafka } from '@trunkline/engine-kafka';
import { redis } from '@trunkline/engine-redis';
import { nodeClock, nodeRandom, stderrLogger } from '@trunkline/platform';
import { serveCommands } from './serve-commands.mjs';

const { version, role, brokers, redisUrl } = JSON.parse(process.argv[2]);
const CALL_EVERY_MS = 20;
/** Longer than the time between two calls, so that a responder stops while requests are running. */
const RUN_MS = 100;
const Charge = call('charge', { request: json(), reply: json(), timeoutMs: 10_000 });

const engine = redisUrl === undefined ? kafka({ brokers }) : redis({ url: redisUrl });
const bus = new Bus({ service: role, engine, clock: nodeClock, random: nodeRandom, logger: stderrLogger('warn') });
const report = (record) => process.send({ record });

const calls = [];
let timer;

function sendOne() {
  const id = `${version}-${process.pid}-${calls.length}`;
  const outcome = bus.request(Charge, id).then(
    (reply) => report({ kind: 'reply', id, sentBy: version, ...reply }),
    (error) => report({ kind: 'failure', id, error: error.message }),
  );
  calls.push(outcome);
}

if (role === 'responder') {
  bus.respond(Charge, async (id) => {
    report({ kind: 'run', id });
    await sleep(RUN_MS);
    return { repliedTo: id, handledBy: version };
  });
}

serveCommands({
  async start() {
    await bus.start();
    if (role === 'caller') timer = setInterval(sendOne, CALL_EVERY_MS);
  },
  async drain() {
    clearInterval(timer);
    await Promise.all(calls);
    await bus.drain(10_000);
  },
});
