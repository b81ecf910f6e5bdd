// Kinds, tenants, a sealed set, a successor, a checkpoint with output, a stored schedule and a group's limits.
import { every, json, queue } from '@trunkline/bus';
import { waitFor } from '../../../wait.mjs';
import { CENTURY_MS } from '../../application.mjs';
import { DELAY_MS, forever, keptForever, recordRuns, waitUntilUp } from '../jobs.mjs';

const TRACKED = { tracked: true, retentionMs: CENTURY_MS };
const Letters = queue('letters', json(), { ...TRACKED, priorities: 3 });
const Reminder = Letters.jobKind('reminder', json());
const Done = queue('letters-done', json(), { retentionMs: CENTURY_MS });
const Scans = keptForever(queue('scans', json(), { tracked: true, output: json() }));
const Runs = queue('runs', json(), { retentionMs: CENTURY_MS });
const TENANT = 'shop {ä}:1';
const SET = 'issue {12}:🚚';
/** A long item is stored apart from its job. */
const OUTPUT = ['first', 'long '.repeat(200)];

export async function write(store) {
  const { bus } = await store.startBus('letters');
  await bus.tenant(Letters, TENANT).setLimits({ weight: 3, concurrency: 2 });
  await bus.tenant(Letters, TENANT).pause();
  await bus.group(Letters).setLimits({ concurrency: 1 });
  await bus.enqueue(Letters, 'paused', { tenant: TENANT, set: SET });
  await bus.enqueue(Letters, 'low', { priority: 3, set: SET });
  await bus.enqueue(Reminder, 'urgent', { priority: 1, retry: { attempts: 2 } });
  await bus.jobSet(Letters, SET).seal({ queue: Done, payload: 'done' });
  await bus.schedules(Runs).set('flow-7', { recurrence: every(DELAY_MS), payload: 'run' });

  const scan = async (_, message) => {
    for (const item of OUTPUT) await message.emit(item);
    await message.saveCheckpoint({ pages: 2 });
    await message.progress('saved').then(forever);
  };
  await bus.work(Scans, scan).ready();
  await bus.enqueue(Scans, 'scan', { id: 'scan', key: 'scan' });
  await waitFor('the checkpoint', async () => (await bus.job(Scans, 'scan').status()).progress === 'saved');
  await bus.enqueue(Scans, 'successor', { id: 'scan', key: 'scan', ifExists: 'after' });
}

export async function read(store) {
  const { bus } = await store.startBus('letters');
  const { limits, isPaused } = await bus.tenant(Letters, TENANT).status();
  const set = (await bus.jobSet(Letters, SET).status()).state;
  const groupLimits = await bus.group(Letters).getLimits();
  const output = [];
  for await (const { type, value } of bus.job(Scans, 'scan').watch())
    if (type === 'output' && output.push(value) === OUTPUT.length) break;

  const checkpoints = [];
  const scans = recordRuns(bus, Scans, {}, (_, { checkpoint }) => void checkpoints.push(checkpoint ?? null));
  const [letters, reminders, done] = [Letters, Reminder, Done].map((jobs) => recordRuns(bus, jobs, {}));
  await letters.until({ 'no key': [['low', 1]] });
  await bus.tenant(Letters, TENANT).resume();
  let run;
  bus.work(Runs, (payload) => void (run = payload));
  await waitFor('a run of the schedule', () => run !== undefined);
  const runs = {};
  for (const [name, recorded] of Object.entries({ scans, letters, reminders, done }))
    runs[name] = await recorded.until(expected().runs[name]);
  await waitUntilUp(bus);
  return { tenant: { limits, isPaused }, set, groupLimits, output, checkpoints, run, runs };
}

const firstAttempts = (...names) => names.map((name) => [name, 1]);

export const expected = () => ({
  tenant: { limits: { weight: 3, concurrency: 2 }, isPaused: true },
  set: 'sealed',
  groupLimits: { concurrency: 1 },
  output: OUTPUT,
  checkpoints: [{ pages: 2 }, null],
  run: 'run',
  runs: {
    scans: { scan: [['scan', 2], ...firstAttempts('successor')] },
    letters: { 'no key': firstAttempts('low', 'paused') },
    reminders: { 'no key': firstAttempts('urgent') },
    done: { 'no key': firstAttempts('done') },
  },
});
