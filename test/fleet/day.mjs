import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { EventLog, readEvents } from '../soak/bus/event-log.mjs';
import { Fleet, INSTANCES } from './fleet.mjs';
import { History } from './history.mjs';
import { Load } from './load.mjs';
import { scriptOf } from './script.mjs';
import { waitForNone, withDeadline } from './wait.mjs';
import { LIBRARIES, workloadsOf } from './workloads/index.mjs';

/** Runs one day in `directory`, and returns its events. An error ends the day early, as an event of the type `error`. */
export async function runDay({ system, programs, directory, seed, hasKills, isShort, hasTransport }) {
  const logPath = join(directory, 'events.jsonl');
  const log = new EventLog(logPath, 'day');
  const history = new History(logPath);
  const server = await system.startServer(programs.broker, directory);
  const { library, exceptions = {} } = system;
  const { blocking } = LIBRARIES[library];
  const isCombined = server.parts !== undefined;
  const settings = { library, hasTransport, isCombined, exceptions, address: server.address, logPath };
  const workloads = workloadsOf(settings);
  const fleet = new Fleet(programs[library], settings, log);
  let load;
  try {
    for (let count = 0; count < INSTANCES; count++) await fleet.forEachService((service) => fleet.start(service));
    const sender = await fleet.start('web');
    load = new Load(sender, workloads, seed);
    await waitForEveryWorkload(fleet, history, workloads);
    for (const { run, afterMs, skipsPeers, ...step } of scriptOf({ seed, hasKills, isShort, isCombined, exceptions })) {
      if (skipsPeers && system.isPeer) continue;
      await sleep(afterMs);
      log.write('step', { name: run.name, ...step });
      await run({ fleet, sender, server, load, blocking, history, log, hasKills, exceptions }, step);
      await waitForEveryWorkload(fleet, history, workloads);
    }
    load.stop();
    await finishWork(sender, history, log, workloads, system.isPeer);
    await Promise.all(fleet.running.map((instance) => instance.stop()));
  } catch (error) {
    log.write('error', { text: error.message });
  } finally {
    load?.stop();
    await Promise.all(fleet.running.map((instance) => instance.kill()));
    await server.close();
    history.close();
    log.close();
  }
  return readEvents(logPath);
}

/** Waits until the fleet is healthy, and every handler has started another run. This also detects a lost schedule. */
async function waitForEveryWorkload(fleet, history, workloads) {
  const earlier = history.read().length;
  await fleet.waitUntilUp();
  await waitForNone('a new run of each workload', () => {
    const starts = history.read().filter(({ type }, index) => index >= earlier && type === 'start');
    return workloads.map(({ name }) => name).filter((name) => !starts.some(({ workload }) => workload === name));
  });
}

/** The server decides when the work is done, because an item that has succeeded may still be about to run again. */
async function finishWork(sender, history, log, workloads, isPeer) {
  const stored = workloads.filter(({ pattern }) => pattern === 'queue' || pattern === 'topic');
  async function countsOf(command) {
    const counts = stored.map(async ({ name }) => ({ workload: name, count: await sender.run(command, name) }));
    return (await Promise.all(counts)).filter(({ count }) => count !== 0);
  }
  await sender.run('health'); // Commands start in order, so every send has now been recorded.
  await waitForNone('the sends to settle', () => {
    const { send = [], sent = [], rejected = [] } = Object.groupBy(history.read(), ({ type }) => type);
    const settled = new Set([...sent, ...rejected].map(({ id }) => id));
    return send.filter(({ id }) => !settled.has(id));
  });
  await waitForNone('the broken items to be redriven', () => {
    if (isPeer) return []; // A peer redrives nothing, so a marked item that fails never finishes.
    const { send = [], rejected = [], end = [] } = Object.groupBy(history.read(), ({ type }) => type);
    const finished = new Set([...rejected, ...end].map(({ id }) => id));
    return send.filter(({ id, isBroken }) => isBroken === true && !finished.has(id));
  });
  await waitForNone('the backlogs to empty', () => countsOf('backlog'));
  for (const failures of await withDeadline(() => 'the failures', countsOf('failures'))) log.write('failed', failures);
}
