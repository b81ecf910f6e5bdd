import 'reflect-metadata';
import { expect, it } from '@jest/globals';
import { wrapEngine } from '@trunkline/bus/engine';
import { memory } from '@trunkline/engine-memory';
import { lastValueFrom } from 'rxjs';
import { TrunklineClient } from './index.js';

const DATA = 'x'.repeat(1_000);
const limits = { maxPendingSendBytes: 2_500 };

it('limits the bytes of the requests that wait for a response, apart from those of events', async () => {
  const client = new TrunklineClient({ service: 'web', engine: memory(), limits, timeoutMs: 100 });
  const codeOf = () => lastValueFrom(client.send('price', DATA)).catch(({ code }) => code);
  const first = [codeOf(), codeOf()];
  await new Promise(setImmediate);
  await new Promise(setImmediate);
  const third = await codeOf();
  await lastValueFrom(client.emit('seen', DATA), { defaultValue: undefined });
  const codes = { first: await Promise.all(first), third, later: await codeOf() };
  await client.close();
  expect(codes).toEqual({ first: ['TIMED_OUT', 'TIMED_OUT'], third: 'OVERLOADED', later: 'TIMED_OUT' });
});

it('limits the bytes of the events that wait for their channel', async () => {
  const inner = memory();
  let resume = (): void => {};
  const resumed = new Promise<void>((resolve) => (resume = resolve));
  const engine = wrapEngine(inner, { ensure: (specs) => resumed.then(() => inner.ensure(specs)) });
  const client = new TrunklineClient({ service: 'web', engine, limits });
  const emit = () => lastValueFrom(client.emit('seen', DATA), { defaultValue: undefined });
  const waiting = [emit(), emit()];
  await expect(emit()).rejects.toMatchObject({ code: 'OVERLOADED' });
  resume();
  await Promise.all(waiting);
  await Promise.all([emit(), emit()]);
  await client.close();
});
