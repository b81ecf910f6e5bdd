import { setTimeout as sleep } from 'node:timers/promises';
import { waitForNone } from '../wait.mjs';

const SCALED_OUT_MS = 4_000;
/** Shorter than a lease, after which the work of a frozen instance would rightly repeat. */
const MAX_FROZEN_MS = 45_000;
/** Enough to reach most partitions, and fewer than the slots of an instance. */
const LONG_EVENTS = 8;

/** Replaces every instance, one at a time. Its successor is ready before it receives SIGTERM. */
export function deploy({ fleet }) {
  return fleet.forEachService(async (service, instances) => {
    for (const instance of instances) {
      await fleet.start(service);
      await instance.stop();
    }
  });
}

/** Adds an instance to each service, and then removes an older one. */
export function scale({ fleet }, { instance }) {
  return fleet.forEachService(async (service, instances) => {
    await fleet.start(service);
    await sleep(SCALED_OUT_MS);
    await instances[instance].stop();
  });
}

/** Replaces one instance while the other is frozen. The successor must start, and handle events, before that ends. */
export function deployBesideFrozen({ fleet, history, log, exceptions }, { durationMs, instance }) {
  return fleet.forEachService(async (service, instances) => {
    const frozen = instances[instance];
    frozen.signal('SIGSTOP');
    const started = fleet.start(service);
    const replaced = started.then(() => instances.find((other) => other !== frozen).stop());
    const serving = started.then(({ name }) => waitForEventIn(name, history));
    async function thaw() {
      const [goal, failure] = exceptions.waitsForFrozen ? [started, 'did not start'] : [serving, 'got no event'];
      const isInTime = Promise.race([goal.then(() => true), sleep(exceptions.maxStallMs ?? MAX_FROZEN_MS, false)]);
      await Promise.all([isInTime, sleep(durationMs)]).finally(() => frozen.signal('SIGCONT'));
      if (!(await isInTime)) log.write('error', { text: `a new instance ${failure} while ${frozen.name} was frozen` });
    }
    await Promise.all([replaced, serving, thaw()]);
  });
}

function waitForEventIn(name, history) {
  const isEvent = ({ type, source, pattern }) => type === 'start' && source === name && pattern === 'topic';
  return waitForNone('an event in a new instance', () => (history.read().some(isEvent) ? [] : [name]));
}

/** Adds an instance while events run for longer than any timeout of a rebalance. Each has a quick successor of its key. */
export async function scaleDuringLongEvents({ fleet, load, history }, { durationMs }) {
  const keys = Array.from({ length: LONG_EVENTS }, (_, index) => `bulk-${index}`);
  const send = (ms) => keys.map((key) => load.send('orders', { habit: 'ignores', durationMs: ms, key }));
  const [long, quick] = [send(durationMs), send(0)];
  await waitForNone('the long events to start', () => history.without('start', long));
  const added = await fleet.start('shop');
  await waitForNone('the long events to end', () => history.without('end', [...long, ...quick]));
  await added.stop();
}
