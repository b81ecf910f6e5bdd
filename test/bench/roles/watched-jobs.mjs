// One side of a queue with output. The worker enqueues and starts `jobs` jobs, which emit `rows` rows each after a
// message from its parent. The gateway serves the events of the job `/<id>` as server-sent events.
import { once } from 'node:events';
import { createServer } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { json, queue } from '@trunkline/bus';
import { createBus } from '../lib/create-bus.mjs';
import { args, sendToParent, sharedNowMs, timeOperations } from '../lib/measure.mjs';

const { role, jobs, rows, intervalMs } = args();
const Reports = queue('bench.reports', json(), { tracked: true, output: json() });
const bus = createBus(args());

async function work() {
  const emitting = once(process, 'message').then(() => sendToParent('emitting'));
  const emitRows = async ({ index }, message) => {
    await emitting;
    await sleep((index / jobs) * intervalMs); // Independent jobs do not emit in step.
    for (let row = 0; row < rows; row++) {
      await message.emit({ row, emittedMs: sharedNowMs() });
      await sleep(intervalMs);
    }
  };
  bus.work(Reports, emitRows, { concurrency: jobs });
  await bus.start();
  await timeOperations(jobs, 64, (index) => bus.enqueue(Reports, { index }, { id: `job-${index}` }));
  return 'up';
}

async function streamEvents(id, response) {
  response.writeHead(200, { 'content-type': 'text/event-stream' });
  for await (const event of bus.job(Reports, id).watch())
    response.write(`id: ${event.cursor}\ndata: ${JSON.stringify(event)}\n\n`);
  response.end();
}

async function serve() {
  await bus.start();
  const server = createServer((request, response) => void streamEvents(request.url.slice(1), response));
  await once(server.listen({ port: 0, host: '127.0.0.1', backlog: jobs }), 'listening');
  return { httpPort: server.address().port };
}

sendToParent(await (role === 'worker' ? work() : serve()));
