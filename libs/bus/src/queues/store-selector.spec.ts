import { setImmediate } from 'node:timers/promises';
import { expect, it } from '@jest/globals';
import { type SelectorDependencies, StoreSelector } from './store-selector.js';

/** Each backend is busy until its function in `finish` is called. */
function selectorOf(stored: Set<string>) {
  const finish = new Map<string, () => void>();
  const lookups: string[] = [];
  const find = async (name: string) => (lookups.push(name), stored.has(name) ? {} : undefined);
  const selector = new StoreSelector({
    engine: { capabilities: { jobs: { find } } },
    serverStore: (name: string) => ({ idle: () => new Promise<void>((resolve) => finish.set(name, resolve)) }),
  } as unknown as SelectorDependencies);
  return { selector, finish, lookups };
}

it('shares a lookup, and remembers only a queue that was found', async () => {
  const stored = new Set<string>();
  const { selector, lookups } = selectorOf(stored);
  expect(await Promise.all([selector.find('mail'), selector.find('mail')])).toEqual([undefined, undefined]);
  stored.add('mail');
  expect(await selector.find('mail')).toBe(await selector.find('mail'));
  expect({ isStored: selector.isStored('mail'), lookups }).toEqual({ isStored: true, lookups: ['mail', 'mail'] });
});

it('waits for a queue that is opened again while it waits for another', async () => {
  const { selector, finish } = selectorOf(new Set(['mail', 'video']));
  selector.forget('mail', (await selector.find('mail'))!);
  await selector.find('video');
  let isIdle = false;
  const idle = selector.idle().then(() => (isIdle = true));
  await setImmediate();
  await selector.find('mail');
  finish.get('video')!();
  await setImmediate();
  expect(isIdle).toBe(false);
  finish.get('mail')!();
  await idle;
});
