import { expect, it } from '@jest/globals';
import { latestFirst } from './latest-first.js';

it('runs the latest first and its promises behind it, and what that defers after all who waited', async () => {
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
