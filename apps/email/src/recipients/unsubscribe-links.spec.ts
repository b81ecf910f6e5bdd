import 'reflect-metadata';
import { expect, it } from '@jest/globals';
import { Test } from '@nestjs/testing';
import { Bus, TrunklineModule } from 'trunkline';
import { memory } from 'trunkline/memory';
import { LinkSecret } from './link-secret.js';
import { UnsubscribeLinks } from './unsubscribe-links.js';

it('a link is valid in the processes that start together or later, unless they have a secret of their own', async () => {
  const imports = [TrunklineModule.forRoot({ service: 'email', engine: memory() })];
  const app = await Test.createTestingModule({ imports }).compile();
  const secrets = [undefined, undefined, undefined, 'own'].map((secret) => new LinkSecret(app.get(Bus), { secret }));
  await app.init();
  for (const together of [secrets.slice(0, 2), secrets.slice(2)])
    await Promise.all(together.map((each) => each.onModuleInit()));
  await app.close();
  const links = secrets.map((secret) => new UnsubscribeLinks('https://mail.example.com', secret));
  const signature = new URL(links[0]!.create('ada@example.com')).searchParams.get('signature')!;
  expect(links.map((each) => each.isValid('ada@example.com', signature))).toEqual([true, true, true, false]);
});

it.each([
  ['http://127.0.0.1:3001', 1],
  ['http://[::]:3001', 1],
  ['https://mail.example.com', 0],
])('links to %s have %d warning(s)', (url, count) => {
  expect(new UnsubscribeLinks(url, { value: 'secret' }).warnings).toHaveLength(count);
});

it.each([
  ['https://example.com', 'https://example.com/unsubscribe'],
  ['https://example.com/mail', 'https://example.com/mail/unsubscribe'],
  ['https://example.com/mail/', 'https://example.com/mail/unsubscribe'],
])('links under %s point to %s', (base, target) => {
  expect(new UnsubscribeLinks(base, { value: 'secret' }).create('ada@example.com').split('?')[0]).toBe(target);
});
