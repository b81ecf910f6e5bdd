// One case for each guarantee. `run` acts on all patterns together, or on one at a time with `isSeparate`. `check` then
// judges one pattern.
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from '@jest/globals';
import { until } from '@trunkline/test-support';
import { isRequest } from './deployment.mjs';
import { channelOf } from './service.mjs';

/** Eight keys cover every partition. */
const itemsOf = (name, behaviour = {}, length = 8) =>
  Array.from({ length }, (_, index) => ({ id: `${name}-${index}`, key: `key-${index}`, ...behaviour }));

/** They follow the others with the same keys, so any repeat of those has started by the time that they finish. */
const LAST = itemsOf('last');

async function finishWithLast(deployment, items) {
  await deployment.finished(items);
  await deployment.send(LAST);
  await deployment.finished(LAST);
}

function expectOnce(deployment, pattern, items) {
  const expected = ['start', 'effect', ...(isRequest(pattern) ? ['reply'] : [])].toSorted();
  const typesOf = (id) => deployment.find({ pattern, id }).map(({ type, text }) => text ?? type);
  expect(Object.fromEntries(items.map(({ id }) => [id, typesOf(id).toSorted()]))).toEqual(
    Object.fromEntries(items.map(({ id }) => [id, expected])),
  );
}

const LONG = itemsOf('long', { runMs: 50_000 });
const NEXT = itemsOf('next');
export const scaleOut = {
  async run(deployment) {
    await deployment.start('old');
    await deployment.send([...LONG, ...NEXT]);
    await deployment.started(LONG);
    await deployment.start('new');
    await finishWithLast(deployment, [...LONG, ...NEXT]);
  },
  check(deployment, pattern) {
    expectOnce(deployment, pattern, [...LONG, ...NEXT, ...LAST]);
    if (isRequest(pattern)) return;
    const order = deployment.find({ type: 'effect', pattern }).map(({ id }) => id);
    expect(NEXT.filter(({ id }, index) => order.indexOf(id) < order.indexOf(LONG[index].id))).toEqual([]);
  },
};

const BLOCKED = itemsOf('blocked', { runMs: 15_000, only: 'old' });
const BLOCKER = [{ id: 'blocker', runMs: 10_000, blockMs: 20_000, only: 'old' }];
export const blocking = {
  async run(deployment) {
    await deployment.spawn('old');
    await deployment.send(BLOCKER, deployment.patterns.slice(0, 1));
    await deployment.send(BLOCKED);
    await deployment.started(BLOCKED);
    await deployment.start('new');
    await finishWithLast(deployment, BLOCKED);
  },
  check(deployment, pattern) {
    expectOnce(deployment, deployment.patterns[0], BLOCKER);
    expectOnce(deployment, pattern, [...BLOCKED, ...LAST]);
  },
};

const deployDuring = (items) => ({
  async run(deployment) {
    const old = await deployment.start('old');
    await deployment.send(items);
    await deployment.started(items);
    await Promise.all([old.stop(), deployment.start('new')]);
    await finishWithLast(deployment, items);
  },
  check: (deployment, pattern) => expectOnce(deployment, pattern, [...items, ...LAST]),
});
export const shutdown = deployDuring(itemsOf('slow', { runMs: 16_000 }));
export const unnoticedAbort = deployDuring(itemsOf('slow', { runMs: 16_000, checksSignal: true }));

const HUNG = [{ id: 'hung', key: 'large', hangs: true }];
export const hung = {
  async run(deployment) {
    await deployment.start('only');
    await deployment.send(HUNG);
    await deployment.started(HUNG);
    const ordered = deployment.patterns.filter((pattern) => !isRequest(pattern));
    // More than a partition's look-ahead.
    for (let batch = 0; batch < 30; batch++)
      await deployment.send(itemsOf('', { id: 'later', key: 'large' }, 100), ordered);
    await finishWithLast(deployment, []);
  },
  check(deployment, pattern) {
    expectOnce(deployment, pattern, LAST);
    expect(deployment.find({ pattern, id: 'hung' })).toMatchObject([{ type: 'start' }]);
    expect(deployment.find({ pattern, id: 'later' })).toEqual([]);
  },
};

const FAILING = [{ id: 'failing', failsOnce: true }];
export const filter = {
  async run(deployment) {
    await deployment.start('only', { hasFilter: true });
    await deployment.send(FAILING);
    await deployment.finished(FAILING);
  },
  check(deployment, pattern) {
    const expected = isRequest(pattern) ? ['start', 'rejection'] : ['start', 'start', 'effect'];
    expect(deployment.find({ pattern }).map(({ type }) => type)).toEqual(expected);
  },
};

/** Keeps sending until the instance has handled a message of every pattern. */
async function probe(deployment, instance, limitMs = 120_000) {
  const hasRun = (pattern) => deployment.has({ type: 'effect', pattern, instance });
  const untilMs = performance.now() + limitMs;
  while (!deployment.patterns.every(hasRun) && performance.now() < untilMs) {
    await deployment.send(itemsOf('probe', { runMs: 50 }));
    await deployment.waitFor(hasRun, 1_000);
  }
}

/** Well within the frozen instance's lease of 60 s. */
const REPLACEMENT_MS = 40_000;
export const silent = {
  async run(deployment) {
    const frozen = await deployment.spawn('frozen');
    const old = await deployment.start('old');
    await probe(deployment, 'old');
    await finishWithLast(deployment, []);
    frozen.freeze();
    const sinceMs = performance.now();
    await Promise.all([deployment.start('new'), old.stop()]);
    await probe(deployment, 'new', REPLACEMENT_MS - (performance.now() - sinceMs));
  },
  check: (deployment, pattern) => expect(deployment.find({ type: 'effect', pattern, instance: 'new' })).not.toEqual([]),
};

const INTERRUPTED = [{ id: 'interrupted', hangs: true, only: 'old' }];
export const repeat = {
  async run(deployment) {
    const old = await deployment.spawn('old');
    await deployment.send(INTERRUPTED);
    await deployment.started(INTERRUPTED);
    await deployment.start('new');
    await old.stop();
    await deployment.finished(INTERRUPTED);
  },
  check(deployment, pattern) {
    const channel = channelOf(deployment.name, pattern);
    const warnings = deployment.find({ type: 'warning', instance: 'new' });
    expect({
      runs: deployment.find({ type: 'start', pattern }).map(({ instance }) => instance),
      rejections: deployment.find({ type: 'rejection', pattern }),
      counted: deployment.find({ type: 'repeat', channel }).length,
      logged: warnings.filter(({ text }) => text.includes(channel) && text.includes('again')).length,
    }).toEqual({ runs: ['old', 'new'], rejections: [], counted: 1, logged: 1 });
  },
};

/** Longer than the default grace period, after which an instance has taken over from its killed predecessor. */
const IDLE_MS = 13_000;
export const idleCrashes = {
  async run(deployment) {
    for (let save = 0; save < 6; save++) {
      const instance = await deployment.spawn(`save-${save}`);
      await sleep(IDLE_MS);
      await instance.stop();
    }
    await deployment.start('last');
    await sleep(IDLE_MS);
    await finishWithLast(deployment, []);
  },
  check(deployment, pattern) {
    expectOnce(deployment, pattern, LAST);
    expect(deployment.find({ type: 'start', pattern }).filter(({ attempt }) => attempt !== 1)).toEqual([]);
  },
};

/** They come first, and are still running when the poison message crashes their process. */
const BYSTANDERS = itemsOf('bystander', { runMs: 1_000 });
export const poison = {
  isSeparate: true,
  async run(deployment) {
    const [pattern] = deployment.patterns;
    let instance = await deployment.spawn('0');
    await deployment.send([...BYSTANDERS, { id: 'poison', runMs: 200, crashes: true }]);
    let [restarts, letters] = [0, []];
    const isOver = async () => {
      if (instance.hasExited()) instance = await deployment.spawn(`${++restarts}`);
      await sleep(500);
      letters = await deployment.deadLetters(pattern);
      return letters.includes('poison');
    };
    await until('the poison message is dead-lettered', isOver, 540_000);
    await deployment.finished(BYSTANDERS);
    return await deployment.deadLetters(pattern);
  },
  check(deployment, pattern, letters) {
    const unfinished = BYSTANDERS.filter(({ id }) => !deployment.isFinished(pattern, id));
    expect({ letters, unfinished }).toEqual({ letters: ['poison'], unfinished: [] });
  },
};
