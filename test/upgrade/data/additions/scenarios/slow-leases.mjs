// Expired leases that their jobs remember, and a key whose lease holds back another priority.
import { JOB_HEADER } from '@trunkline/job-store';
import { waitFor } from '../../../wait.mjs';

const LEASE_MS = 500;
const DEMAND = { count: 9, bytes: 1e6, perKeyMax: 1 };

async function openQueue(store, channel) {
  const { engine } = await store.startBus(channel);
  const queue = await engine.capabilities.jobs.open({ channel, isWork: true });
  const join = (leaseMs) => queue.join({ leaseMs, onRevoked: () => {} });
  const send = (value, headers = {}) => {
    const entries = Object.entries(headers).map(([name, text]) => [name, Buffer.from(text)]);
    return engine.publish([{ channel, key: Buffer.from('ada'), value: Buffer.from(value), headers: new Map(entries) }]);
  };
  const waitForExpiry = () =>
    waitFor(`the leases of ${channel}`, async () => (await queue.stats()).counts.running === 0);
  return { queue, join, send, waitForExpiry };
}

const claim = async (worker) => (await worker.claim(DEMAND, AbortSignal.timeout(20_000))).jobs;
const complete = (worker, { token }) => worker.settle([{ kind: 'complete', partition: 0, token }]);

export async function write(store) {
  const slow = await openQueue(store, 'slow');
  await slow.send('import', { [JOB_HEADER.id]: 'import' });
  const worker = await slow.join(LEASE_MS);
  const [first] = await claim(worker);
  await slow.waitForExpiry();
  const [second] = await claim(worker);
  // The reader finds the token in the job's progress.
  await worker.progress({ partition: 0, token: second.token }, String(second.token));
  await complete(worker, first);
  await slow.waitForExpiry();

  const mixed = await openQueue(store, 'mixed');
  await mixed.send('normal');
  await mixed.send('urgent', { [JOB_HEADER.priority]: '1' });
  await claim(await mixed.join(4 * LEASE_MS));
}

export async function read(store) {
  const slow = await openQueue(store, 'slow');
  await complete(await slow.join(), { token: Number((await slow.queue.lookup('import')).progress) });
  const { state, starts } = await slow.queue.lookup('import');

  const worker = await (await openQueue(store, 'mixed')).join();
  const claims = [];
  while (claims.length < 2) {
    const jobs = await claim(worker);
    claims.push(jobs.map(({ record }) => Buffer.from(record.value).toString()));
    for (const job of jobs) await complete(worker, job);
  }
  return { late: { state, starts }, claims };
}

export const expected = () => ({ late: { state: 'completed', starts: 2 }, claims: [['urgent'], ['normal']] });
