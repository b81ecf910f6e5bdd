// Runs a scenario once for each kill point, and prints the journals as JSON. Its argument is the JSON of its settings.
// Without `points`, it takes them from a run without a kill. The instances that take over run in this process.
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync } from 'node:fs';
import { basename, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { EXAMPLES, startApp } from './app.mjs';
import { Journal } from './journal.mjs';

/** After a crash of the broker, a dead worker's jobs can wait for the whole `leaseMs`. */
const TIMEOUT_MS = 150_000;

const { root, points, count = 1, survivors = 1, ...common } = JSON.parse(process.argv[2]);
const { queues, hasFinalJob = () => true, pointsOutsideJobs = [] } = EXAMPLES[common.example];
const ids = Array.from({ length: count }, (_, index) => `A-${index}`);

function newRun(killAt) {
  const folder = mkdtempSync(join(root, 'run'));
  return { ...common, folder, prefix: `${basename(folder)}.`, killAt, ids };
}

async function runUntilKilled(run) {
  const victim = fork(new URL('victim.mjs', import.meta.url), [JSON.stringify(run)], { timeout: TIMEOUT_MS });
  const [code, signal] = await once(victim, 'exit');
  if (signal !== 'SIGKILL') throw new Error(`the app ended with ${signal ?? code} before it reached "${run.killAt}"`);
  for (const id of ids) new Journal(run.folder).write(id, 'killed');
}

async function isFinished(app, journal, killAt) {
  if (!(await app.act(ids))) return false;
  if (pointsOutsideJobs.includes(killAt) && journal.read(ids[0], killAt).length < 2) return false;
  for (const id of ids) if (!(await hasFinalJob(app.bus, id))) return false;
  // The queues are in the order of the steps, so work cannot move to one that has already been checked.
  for (const queue of queues) if ((await app.bus.backlog(queue)).jobs > 0) return false;
  return true;
}

async function finish(run) {
  const journal = new Journal(run.folder);
  const apps = await Promise.all(Array.from({ length: survivors }, () => startApp(run, journal)));
  console.log('taken over');
  const deadlineMs = Date.now() + TIMEOUT_MS;
  let status;
  do {
    await sleep(250);
    status = await isFinished(apps[0], journal, run.killAt).catch((error) => error);
  } while (status !== true && Date.now() < deadlineMs);
  const journals = ids.map((id) => journal.read(id));
  if (status !== true) throw new Error(`"${run.killAt}" did not finish: ${journals.join('\n')}`, { cause: status });
  const counts = await Promise.all(queues.map((queue) => apps[0].bus.jobs(queue).counts()));
  const failedQueues = queues.filter((_, index) => counts[index].failed > 0).map(({ name }) => name);
  await Promise.all(apps.map((app) => app.close()));
  return journals.map((entries) => ({ killAt: run.killAt, entries, failedQueues }));
}

console.log('ready');
const baseline = points ? [] : await finish(newRun());
const recoveries = [];
for (const point of new Set(points ?? baseline[0].entries.filter((entry) => /^(start|effect|sent|end):/.test(entry)))) {
  const run = newRun(point);
  await runUntilKilled(run);
  recoveries.push(finish(run)); // A recovery mostly waits for `graceMs`, so the next run starts meanwhile.
}
console.log(JSON.stringify([baseline, ...(await Promise.all(recoveries))].flat()));
