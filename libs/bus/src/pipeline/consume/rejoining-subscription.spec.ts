import { expect, it } from '@jest/globals';
import { memory } from '@trunkline/engine-memory';
import { VirtualClock } from '@trunkline/platform';
import { RejoiningSubscription } from './rejoining-subscription.js';

async function absentMember() {
  const [clock, engine] = [new VirtualClock(), memory()];
  await engine.start();
  await engine.ensure([{ channel: 'c', partitions: 1 }]);
  const options = { channels: ['c'], mode: { kind: 'group', group: 'g' }, order: 'key', from: 'earliest' } as const;
  const join = () => engine.subscribe({ ...options, concurrency: 1, paused: true }, async () => {});
  const member = new RejoiningSubscription(clock, await join(), true, join);
  member.leave();
  return { clock, engine, member, count: () => engine.capabilities.members.count('c', 'g') };
}

it('rejoins, still paused, once the requests to leave have stopped', async () => {
  const { clock, member, count } = await absentMember();
  await clock.pass(9_000);
  member.leave();
  await clock.pass(9_000);
  expect(await count()).toBe(0);
  await clock.pass(2_000);
  expect(member.status()).toMatchObject({ state: 'paused', assigned: ['c/0'] });
});

it('reports that it cannot rejoin, and keeps trying', async () => {
  const { clock, engine, member } = await absentMember();
  await engine.close();
  member.resume();
  await clock.pass(1_000);
  expect(member.status()).toMatchObject({ state: 'failed', reason: expect.stringContaining('cannot rejoin') });
  await engine.start();
  await clock.pass(6_000);
  expect(member.status()).toMatchObject({ state: 'running', assigned: ['c/0'] });
});

it('does not rejoin after it is closed', async () => {
  const { clock, member, count } = await absentMember();
  await member.close(0);
  await clock.pass(20_000);
  expect(await count()).toBe(0);
});
