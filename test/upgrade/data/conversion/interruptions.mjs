// Opens a copy of the fixture `v23-leases`, interrupts its conversion, and prints what ran.
import { execFile } from 'node:child_process';
import { setTimeout } from 'node:timers/promises';
import { promisify } from 'node:util';
import { waitFor } from '../../wait.mjs';
import { READ_AFTER_MS, waitForLag } from '../additions/jobs.mjs';
import * as leasedBacklog from '../additions/scenarios/leased-backlog.mjs';
import { openStore } from '../additions/store.mjs';
import { setClock } from '../application.mjs';

const { interruption, writtenAtMs, worker, ...target } = JSON.parse(process.argv[2]);
setClock(writtenAtMs + READ_AFTER_MS);
const store = await openStore(target, {});
const client = store.newClient();
const typeOf = async (groupId) => (await client.admin().groups.describe([groupId])).value(groupId).type;

/** Resolves with the jobs that the worker finished before it was killed. */
async function runWorker(channel, options) {
  const input = JSON.stringify({ brokers: store.host.bootstrap.split(','), channel, nowMs: Date.now(), ...options });
  const exit = await promisify(execFile)(process.execPath, [worker, input]).catch((error) => error);
  if (exit.signal !== 'SIGKILL') throw new Error(`the worker was not killed: ${exit.stderr}`);
  return exit.stdout
    .split('\n')
    .filter(Boolean)
    .map((line) => JSON.parse(line));
}

const INTERRUPTIONS = {
  async killedWorkers() {
    const types = [];
    for (const kill of [
      { killedAt: 'ReadShareProgress', after: 'response' },
      { killedAt: 'AlterShareGroupOffsets' },
      { killedAt: 'JoinGroup' },
    ]) {
      // Two workers race for each queue. None subscribes to the topic of high priority, which must be converted too.
      await Promise.all(['labels', 'labels', 'reports', 'reports'].map((channel) => runWorker(channel, kill)));
      types.push(await typeOf('labels.workers'));
    }
    return { types, backlog: await leasedBacklog.read(store) };
  },

  async remainingMember() {
    const member = client.shareConsumer({ groupId: 'labels.workers' });
    member.subscribe(['labels']);
    void member.poll(100).catch(() => {});
    const describe = async () =>
      (await client.admin().groups.describeShare(['labels.workers'])).value('labels.workers');
    await waitFor('the member', async () => (await describe()).members.some(({ clientId }) => clientId === 'upgrade'));
    const reading = leasedBacklog.read(store);
    await setTimeout(3_000);
    const typeWithMember = await typeOf('labels.workers');
    await member.close();
    return { typeWithMember, backlog: await reading };
  },

  /** The first owner is left with more retries than a commit can name, and later jobs that would succeed. */
  async killedOwner() {
    const { engine } = await store.startBus('pings');
    await runWorker('pings', { killedAt: 'AlterShareGroupOffsets', after: 'response' });
    const lagAfterConversion = await engine.capabilities.lag('pings', 'pings.workers');
    const runs = await runWorker('pings', { failsBefore: 10_000 });
    const finishedByFirst = runs.length;
    const mode = { kind: 'group', group: 'pings.workers', leases: true };
    const options = { channels: ['pings'], mode, order: 'key', concurrency: 200, from: 'earliest' };
    await engine.subscribe({ ...options, skipsInheritedDelays: true }, async (job) => void runs.push(job));
    await waitForLag(engine, { name: 'pings' }, 0);
    const retried = runs.filter(({ offset, attempt }) => offset % 2 === 0 && attempt > 1);
    const retriedJobs = new Set(retried.map(({ offset }) => offset)).size;
    return { lagAfterConversion, finishedByFirst, runs: runs.length, retriedJobs };
  },
};

process.stdout.write(JSON.stringify(await INTERRUPTIONS[interruption]()), () => process.exit());
