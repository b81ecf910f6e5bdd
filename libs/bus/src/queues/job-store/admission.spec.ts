import { afterEach, expect, it } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import type { JobAdmission } from '@trunkline/job-store';
import { BusWorld } from '@trunkline/test-support';
import { text } from '../../core/contracts/codec.js';
import { queue } from '../../core/contracts/contract.js';
import type { OutgoingMessage } from '../../core/engine.js';
import { every } from '../schedules/recurrence.js';

const Reports = queue('reports', text(), { tracked: true });
const Bounded = queue('bounded', text(), { maxWaiting: 5 });

let harness: BusWorld;
afterEach(() => harness.close());

/** A bus whose engine reports this admission for every record, or none. */
async function start(admission: JobAdmission | undefined) {
  harness = new BusWorld();
  const engine = new MemoryEngine({ store: harness.store, clock: harness.clock });
  const publish = engine.publish.bind(engine);
  const sent: OutgoingMessage[] = [];
  engine.publish = async (messages) => {
    sent.push(...messages.filter(({ channel }) => [Reports.name, Bounded.name].includes(channel)));
    await publish(messages.map((message) => ({ ...message, onAdmission: () => {} })));
    if (admission !== undefined) for (const { onAdmission } of messages) onAdmission?.(admission);
  };
  const bus = harness.bus('shop', { engine });
  await bus.start();
  return { bus, sent };
}

it.each(['unknown', undefined] as const)('reports the admission %s neither as added nor as rejected', async (given) => {
  const { bus } = await start(given);
  expect(await bus.enqueue(Reports, 'a', { id: 'a' })).toStrictEqual({ id: 'a', created: undefined });
  await expect(bus.enqueue(Bounded, 'a')).rejects.toThrow(/ENGINE_UNAVAILABLE.*may or may not/);
});

it('asks only if the record could be discarded, and sets maxWaiting only then', async () => {
  const { bus, sent } = await start('added');
  await bus.enqueue(Reports, 'generated id');
  await bus.enqueue(Reports, 'replaces', { id: 'a', ifExists: 'replace' });
  await bus.enqueue(Reports, 'given id', { id: 'b' });
  await bus.enqueue(Bounded, 'direct');
  await bus.prepared.send([await bus.prepared.create(Bounded, 'outbox')]);
  expect(sent.map(({ onAdmission }) => onAdmission !== undefined)).toEqual([false, false, true, true, false]);
  expect(sent.map(({ headers }) => headers.has('tl-max-waiting'))).toEqual([false, false, false, true, false]);
});

it('names the limit when a queue has too many schedules and seals', async () => {
  const { bus, sent } = await start('full');
  const full = { code: 'QUEUE_FULL', detail: expect.stringContaining('at most 1000000 schedules and sealed sets') };
  await expect(bus.schedules(Reports).set('a', { recurrence: every(1_000), payload: '' })).rejects.toMatchObject(full);
  await expect(bus.jobSet(Reports, 'a').seal({ queue: Bounded, payload: '' })).rejects.toMatchObject(full);
  expect(sent.map(({ headers }) => new TextDecoder().decode(headers.get('tl-max-waiting')))).toEqual([
    '1000000',
    '1000000',
  ]);
});
