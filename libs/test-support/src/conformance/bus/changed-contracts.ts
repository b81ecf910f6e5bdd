import { expect, it } from '@jest/globals';
import { json, queue } from '@trunkline/bus';
import { until } from '../../until.js';
import { type Kit, WAIT_MS } from '../kit.js';
import { started } from './tracked-jobs.js';

const KEYS = ['a', 'b', 'c', 'd', 'e', 'f'];
const CHANGES: [string, object][] = [
  ['tracked', { tracked: true, partitions: 4 }],
  ['priorities', { priorities: true, partitions: 4 }],
  ['maxWaiting', { maxWaiting: 1_000 }],
];

/** Rolling deploys that add or remove an option which decides a job's partition. */
export function describeChangedContracts(kit: Kit): void {
  it.each(CHANGES)('keeps key order while only some instances have %s', async (_, options) => {
    const name = kit.name('jobs');
    const contracts = [queue(name, json<number>(), { partitions: 4 }), queue(name, json<number>(), options)];
    const buses = await Promise.all([started(kit, 'a'), started(kit, 'b')]);
    const senders = [0, 0, 1, 1, 0, 1];
    for (const [step, at] of senders.entries()) {
      await Promise.all(KEYS.map((key) => buses[at]!.enqueue(contracts[at]!, step, { key })));
      const sentMs = Date.now();
      await until('a later time', () => Date.now() > sentMs + 1, WAIT_MS);
    }
    const events = Object.fromEntries(KEYS.map((key): [string, string[]] => [key, []]));
    for (const [at, bus] of buses.entries()) {
      bus.work(contracts[at]!, async (step, { key, attempt }) => {
        const startedMs = Date.now();
        events[key!]!.push(`start ${step}, attempt ${attempt}`);
        await until('some work', () => Date.now() > startedMs + 2, WAIT_MS);
        events[key!]!.push(`end ${step}`);
      });
    }
    const expected = senders.flatMap((_sender, step) => [`start ${step}, attempt 1`, `end ${step}`]);
    await until('all jobs', () => KEYS.every((key) => events[key]!.length >= expected.length), WAIT_MS);
    expect(events).toEqual(Object.fromEntries(KEYS.map((key) => [key, expected])));
  });
}
