// Fills the server with a backlog, and checks that a service that starts then runs each accepted job once.
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { Bus, every, json, nodeClock, nodeRandom, queue } from 'trunkline/bus';
import { waitForNone } from '../wait.mjs';
import { settings } from './app.mjs';

const Archive = queue('archive', json(), { tracked: true });
const BATCH_JOBS = 200;
/** Payloads fill Redis, and ids fill a broker's job store. */
const PADDING = settings.address.brokers === undefined ? 'x'.repeat(4_000) : '';
const ID_LENGTH = 200;
/** The other workloads meet the full server for this long. */
const FULL_MS = 2_000;

export async function overflow(createEngine) {
  const createBus = (service) => new Bus({ service, engine: createEngine(), clock: nodeClock, random: nodeRandom });
  const [uploader, archiver] = [createBus('uploader'), createBus('archiver')];
  const runs = new Map();
  archiver.work(Archive, ({ id }) => void runs.set(id, (runs.get(id) ?? 0) + 1));
  archiver.schedule('compact', every(3_600_000), () => {});
  try {
    await uploader.start();
    const batches = await fill(uploader);
    await sleep(FULL_MS);
    await archiver.start();
    const accepted = (await Promise.all(batches)).flat();
    await waitForNone('the backlog to drain', () => accepted.filter((id) => !runs.has(id)));
    await waitForNone('a send to be accepted', async () => ((await send(uploader)).length > 0 ? [] : ['rejected']));
    await waitForNone('both services to be up', () =>
      [uploader, archiver].map((bus) => bus.health()).filter(({ status }) => status !== 'up'),
    );
    if (accepted.some((id) => runs.get(id) > 1)) throw new Error('a job of the backlog ran twice');
    // Otherwise a broker stays at its limit, and the queues that it takes over in a later failover overdraw it.
    await archiver.jobs(Archive).clean({ state: 'completed', olderThanMs: 0 });
  } finally {
    await Promise.all([uploader.close(), archiver.drain()]);
  }
}

/** Sends until health reports a full server. The last batch may still be pending. */
async function fill(bus) {
  const batches = [];
  while (bus.health().isServerFull !== true) {
    const batch = Promise.all(Array.from({ length: BATCH_JOBS }, () => send(bus))).then((ids) => ids.flat());
    batches.push(batch);
    while ((await Promise.race([batch, sleep(100)])) === undefined && bus.health().isServerFull !== true);
  }
  return batches;
}

/** Resolves with the job's id in a list, which is empty if the server is full. */
async function send(bus) {
  const id = randomUUID();
  try {
    await bus.enqueue(Archive, { id, padding: PADDING }, { id: id.padEnd(ID_LENGTH, '-') });
    return [id];
  } catch (error) {
    if (error.details?.isServerFull !== true) throw error;
    return [];
  }
}
