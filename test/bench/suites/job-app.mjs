// What an app with dozens of queues and schedules costs before it does any work, and how that grows with their number.
import { Metadata } from '@trunkline/kafka-protocol';
import { addedMb, againstBullMq, againstLimit, againstTenth, compareJobs } from '../lib/compare-jobs.mjs';
import { idleCpuPercent } from '../lib/idle-cpu.mjs';
import { request } from '../lib/kafka-wire.mjs';
import { residentMb, scaled } from '../lib/measure.mjs';

const APP = { queues: 25, schedules: 20 };

const sizeOf = (options, factor = 1) => ({
  queues: factor * scaled(APP.queues, options),
  schedules: factor * scaled(APP.schedules, options),
});

/** The partitions of all topics, the broker's own included. */
async function countPartitions(port) {
  const { topics } = await request(port, Metadata, 9, { topics: null, allowAutoTopicCreation: false });
  return topics.flatMap(({ partitions }) => partitions).length;
}

function idle(system, size, options) {
  return system.withServer(async (site, server) => {
    const { role } = await site.start('job-app.mjs', { ...size, isFirstStart: true });
    return { cpuPercent: await idleCpuPercent([server, role], options) };
  });
}

/** Starts the app on an empty server, shuts it down and starts it again. */
function startTwice(system, size) {
  return system.withServer(async (site, server) => {
    const emptyMb = residentMb(server.pid);
    const first = await site.start('job-app.mjs', { ...size, isFirstStart: true });
    await first.role.request('close');
    await first.role.stop();
    const later = await site.start('job-app.mjs', size);
    return {
      firstStartMs: first.message.startMs,
      laterStartMs: later.message.startMs,
      addedMb: addedMb(emptyMb + later.message.loadedMb, residentMb(server.pid) + residentMb(later.role.pid)),
      partitions: system.engine === 'broker' ? await countPartitions(server.port) : undefined,
    };
  });
}

const namedFor = ({ queues, schedules }, rows) =>
  rows.map((row) => ({ ...row, name: `${queues} queues, ${schedules} schedules: ${row.name}` }));

export function jobAppSuite(report, runs, options) {
  const size = sizeOf(options);
  const rows = namedFor(size, [
    { name: 'partitions', unit: 'partitions', field: 'partitions', engine: 'broker', against: [againstLimit(150, 60)] },
    { name: 'first start', unit: 'ms', field: 'firstStartMs', against: [againstBullMq({ atMost: 2, aim: 1 })] },
    { name: 'later start', unit: 'ms', field: 'laterStartMs', against: [againstBullMq({ atMost: 1.5, aim: 1 })] },
  ]);
  return compareJobs(report, runs, options, { rows, measure: (system) => startTwice(system, size) });
}

export function idleAppSuite(report, runs, options) {
  const size = sizeOf(options);
  const against = [againstLimit(1.5), againstBullMq({ aim: 1 })];
  const rows = namedFor(size, [{ name: 'idle CPU, app and server', unit: '%', field: 'cpuPercent', against }]);
  const measure = (system) => idle(system, size, options);
  return compareJobs(report, runs, options, { rows, measure, isConcurrent: true });
}

export function appGrowthSuite(report, runs, options) {
  const size = sizeOf(options, 10);
  const rows = namedFor(size, [
    { name: 'first start', unit: 'ms', field: 'firstStartMs', against: [againstTenth()] },
    { name: 'later start', unit: 'ms', field: 'laterStartMs', against: [againstTenth()] },
    { name: 'added memory, app and server', unit: 'MB', field: 'addedMb', against: [againstTenth()] },
  ]);
  const measure = async (system) => ({
    ...(await startTwice(system, size)),
    tenth: await startTwice(system, sizeOf(options)),
  });
  return compareJobs(report, runs, options, { rows, measure });
}
