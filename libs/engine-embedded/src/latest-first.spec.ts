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
