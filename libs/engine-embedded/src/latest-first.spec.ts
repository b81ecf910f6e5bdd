import { AsyncLocalStorage } from 'node:async_hooks';
import { expect, it } from '@jest/globals';
import { latestFirst } from './latest-first.js';

it('runs the latest callback and its promises first, and newly deferred callbacks last', async () => {
  const defer = latestFirst();
  const ran: string[] = [];
  await new Promise<void>((done) => {
    defer(() => ran.push('acknowledgement'));
    defer(() => {
      ran.push('delivery');
      queueMicrotask(() => ran.push('handler'));
      defer(() => {
        ran.push('next fetch');
        done();
      });
    });
    ran.push('append');
  });
  expect(ran).toEqual(['append', 'delivery', 'handler', 'acknowledgement', 'next fetch']);
});

it("does not pass on the writer's async context", async () => {
  const storage = new AsyncLocalStorage<string>();
  const defer = latestFirst();
  const context = new Promise((resolve) => storage.run('a request', defer, () => resolve(storage.getStore())));
  expect(await context).toBeUndefined();
});
