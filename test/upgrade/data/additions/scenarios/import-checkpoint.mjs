// The checkpoint of a complete import from BullMQ.
import { execFileSync } from 'node:child_process';
import { json, queue } from '@trunkline/bus';
import * as engineRedis from '@trunkline/engine-redis';
import { keptForever } from '../jobs.mjs';

const Mail = keptForever(queue('mail', json(), { tracked: true }));
/** A queue of BullMQ with one waiting job. */
const SOURCE = [
  ['HSET', 'bull:mail:meta', 'opts.maxLenEvents', '10000'],
  ['SET', 'bull:mail:id', '1'],
  ['HSET', 'bull:mail:1', 'name', 'send', 'data', '"ada"', 'opts', '{}', 'timestamp', '1700000000000'],
  ['LPUSH', 'bull:mail:wait', '1'],
  ['XADD', 'bull:mail:events', '*', 'event', 'waiting', 'jobId', '1'],
];

export async function write(store) {
  for (const command of SOURCE) execFileSync('redis-cli', ['-u', store.url, ...command]);
  await read(store);
}

export async function read(store) {
  const { bus } = await store.startBus('mail');
  const { imported, alreadyImported } = await engineRedis.importBullMq(bus, Mail, { from: store.url });
  return { imported, alreadyImported, waiting: (await bus.jobs(Mail).counts()).waiting };
}

export const expected = () => ({ imported: 0, alreadyImported: 1, waiting: 1 });
