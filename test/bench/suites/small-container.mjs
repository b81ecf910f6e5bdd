// The peak memory of a service with a small heap that returns to a backlog on each of its topics.
import { setTimeout as sleep } from 'node:timers/promises';
import { json, topic } from '@trunkline/bus';
import { againstLimit, compareJobs } from '../lib/compare-jobs.mjs';
import { createBus } from '../lib/create-bus.mjs';
import { Role, peakResidentMb, scaled, timeOperations } from '../lib/measure.mjs';

const SUBSCRIBERS = 60;
const EVENTS_PER_TOPIC = 4_400;
const SENDS_IN_FLIGHT = 500;
const HANDLER_MS = 1_000;
const MEASURED_MS = 12_000;
/** The heap of a container of 256 MB. */
const HEAP_FLAGS = ['--max-old-space-size=128', '--max-semi-space-size=1'];

async function fill(address, topics) {
  const sender = createBus(address);
  await sender.start();
  for (const name of topics) {
    const events = topic(name, json());
    const publish = (id) => sender.publish(events, { id, text: 'x'.repeat(80) }, { key: `key-${id}` });
    await timeOperations(EVENTS_PER_TOPIC, SENDS_IN_FLIGHT, publish);
  }
  await sender.close();
}

export function smallContainerSuite(report, runs, options) {
  const topics = Array.from({ length: scaled(SUBSCRIBERS, options) }, (_, index) => `events-${index}`);
  const name = `peak memory with a 128 MB heap: ${topics.length} subscribers with backlogs of small events`;
  const measure = (system) =>
    system.withServer(async (_site, { port }) => {
      const address = { system: system.engine, port };
      await fill(address, topics);
      const service = new Role('backlog-service.mjs', { ...address, topics, handlerMs: HANDLER_MS }, HEAP_FLAGS);
      try {
        await service.next();
        await sleep(scaled(MEASURED_MS, options, 2 * HANDLER_MS));
        if ((await service.request('count')) < topics.length) throw new Error('the subscribers made no progress');
        return { peakMb: peakResidentMb(service.pid) };
      } finally {
        await service.stop();
      }
    });
  const rows = [{ name, unit: 'MB', field: 'peakMb', against: [againstLimit(230)] }];
  return compareJobs(report, runs, options, { rows, measure, peers: [] });
}
