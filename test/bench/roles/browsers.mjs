// Follows each job of watched-jobs.mjs over its own HTTP connection. Reports 'up' when each has received an event, and
// then the ms from `emit` to the arrival of a row.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { get } from 'node:http';
import { createInterface } from 'node:readline';
import { args, latencies, sendToParent, sharedNowMs } from '../lib/measure.mjs';

const { httpPort, jobs, rows } = args();
const DATA = 'data: ';
const delaysMs = [];
let watching = 0;

async function follow(id) {
  const [response] = await once(get(`http://127.0.0.1:${httpPort}/${id}`), 'response');
  let received = 0;
  let last;
  for await (const line of createInterface({ input: response })) {
    if (!line.startsWith(DATA)) continue;
    if (last === undefined && ++watching === jobs) sendToParent('up');
    last = JSON.parse(line.slice(DATA.length));
    if (last.type !== 'output') continue;
    assert.equal(last.value.row, received++, `${id} sent a row out of order`);
    delaysMs.push(sharedNowMs() - last.value.emittedMs);
  }
  assert.deepEqual({ id, received, last: last?.value }, { id, received: rows, last: 'completed' });
}

await Promise.all(Array.from({ length: jobs }, (_, index) => follow(`job-${index}`)));
sendToParent(latencies(delaysMs));
