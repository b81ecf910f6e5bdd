import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { BusWorld } from '@trunkline/test-support';
import { patched } from '../../../../test/remote-bus.js';
import { json } from '../../../core/contracts/codec.js';
import { queue } from '../../../core/contracts/contract.js';
import { every } from '../../schedules/recurrence.js';

const Runs = queue('runs', json<string>(), { tracked: true });
const DAY_MS = 86_400_000;

let world: BusWorld;
beforeEach(() => void (world = new BusWorld({ jobStore: true })));
afterEach(() => world.close());

it('keeps the pace of a stored schedule, and a delayed job, when the clock of the server is set', async () => {
  let stepMs = 0;
  const clock = patched(world.clock, { nowMs: () => world.clock.nowMs() + stepMs });
  const bus = world.bus('shop', { engine: new MemoryEngine({ store: world.store, clock, jobStore: true }) });
  const schedule = { recurrence: every(10_000), payload: 'run' };
  const ran: string[] = [];
  bus.work(Runs, (name) => void ran.push(name));
  await bus.start();
  await bus.schedules(Runs).set('poll', schedule);
  await bus.enqueue(Runs, 'delayed', { delayMs: 100_000 });
  stepMs = 3_600_000;
  await world.pass(20_000);
  expect(ran.splice(0).sort()).toEqual(['delayed', 'run', 'run']);

  stepMs = 0;
  await world.pass(60_000);
  await bus.schedules(Runs).set('poll', schedule);
  await world.pass(20_000);
  expect(ran).toEqual(['run', 'run']);
});

it('cancels the tick of a schedule that no process has run for a week, unless it is only paused', async () => {
  const engine = new MemoryEngine({ store: world.store, clock: world.clock, jobStore: true });
  const [earlier, later] = [world.bus(), world.bus('shop', { engine })];
  earlier.schedule('digest', every(DAY_MS), () => {});
  await earlier.start();
  await earlier.close();
  const summary = later.schedule('summary', every(DAY_MS), () => {});
  await later.start();
  summary.pause();
  const stored = await engine.capabilities.jobs!.find('shop.tl-schedules');
  const waiting = async (): Promise<string[]> =>
    (await stored!.list({ order: 'id', state: 'waiting', limit: 10 })).jobs.map(({ kind }) => kind);
  await world.pass(6 * DAY_MS);
  expect(await waiting()).toEqual(['digest', 'summary']);
  await world.pass(3 * DAY_MS);
  expect(await waiting()).toEqual(['summary']);
});
