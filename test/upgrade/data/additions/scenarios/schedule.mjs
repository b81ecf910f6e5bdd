// A schedule whose next tick waits in its own delay log, or from version 5 on in the job store.
import { readFileSync, writeFileSync } from 'node:fs';
import { waitFor } from '../../../wait.mjs';
import { recurrenceOf } from '../../application.mjs';
import { DELAY_MS } from '../jobs.mjs';

const TICK_TIMES = 'tick-times.json';

export async function write(store) {
  const { bus } = await store.startBus('pickups');
  const times = [Date.now() + 3_000, Date.now() + DELAY_MS];
  writeFileSync(TICK_TIMES, JSON.stringify(times));
  await firstTicks(bus, times);
  await bus.drain(10_000);
}

export async function read(store) {
  const { bus } = await store.startBus('pickups');
  return { ticks: await firstTicks(bus, JSON.parse(readFileSync(TICK_TIMES, 'utf8'))) };
}

export const expected = () => ({ ticks: [1] });

/** Runs the schedule until it has ticked, and returns the indexes of the times that ran. */
async function firstTicks(bus, times) {
  const ticks = [];
  bus.schedule('daily', recurrenceOf(times), ({ atMs }) => void ticks.push(times.indexOf(atMs)));
  await waitFor('a tick', () => ticks.length > 0);
  return ticks;
}
