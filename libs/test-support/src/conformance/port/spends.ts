import { describe, expect, it } from '@jest/globals';
import type { GlobalSpend, RatePermit } from '@trunkline/bus/engine';
import { limitGroup } from '@trunkline/kernel';
import { type Kit, WAIT_MS } from '../kit.js';
import { until } from '../../until.js';

/** The debts last hours, so the time that a test takes does not change its rounded results. */
const HOUR_MS = 3_600_000;

type Spend = (mode: GlobalSpend['mode'], spendMs: number, rest?: Partial<GlobalSpend>) => Promise<RatePermit>;

const inHours = ({ isAcquired, nextMs }: RatePermit) => ({ isAcquired, nextHours: Math.round(nextMs / HOUR_MS) });

export function describeSpends(kit: Kit): void {
  const newGroup = (): string => limitGroup(kit.name('model'));

  /** Spends from the group's limit through a new engine, as another process would. The slack is two hours. */
  async function connect(group: string): Promise<Spend> {
    const { rates } = (await kit.engine()).capabilities;
    return (mode, spendMs, rest) => rates!.spend({ group, name: '', slackMs: 2 * HOUR_MS, mode, spendMs, ...rest });
  }

  describe('the debt of a named limit', () => {
    it('admits a try of any size within the slack, and a rejected try spends nothing', async () => {
      const spend = await connect(newGroup());
      expect(await spend('try', HOUR_MS)).toEqual({ isAcquired: true, nextMs: 0 });
      expect(inHours(await spend('try', 6 * HOUR_MS))).toEqual({ isAcquired: true, nextHours: 5 });
      expect(inHours(await spend('try', HOUR_MS))).toEqual({ isAcquired: false, nextHours: 5 });
      expect(inHours(await spend('try', 0))).toEqual({ isAcquired: false, nextHours: 5 });
    });

    it('is shared by the concurrent tries of several processes', async () => {
      const group = newGroup();
      const processes = await Promise.all([connect(group), connect(group), connect(group)]);
      const tries = processes.flatMap((spend) => Array.from({ length: 10 }, () => spend('try', 0.45 * HOUR_MS)));
      expect((await Promise.all(tries)).filter(({ isAcquired }) => isAcquired)).toHaveLength(5);
    });

    it('is separate for each group and name, and from a rate of the same name', async () => {
      const group = newGroup();
      const spend = await connect(group);
      const names = ['', 'a', 'a b:{c}/é', 'x'.repeat(10_000), `${'x'.repeat(10_000)}y`];
      for (const name of names) expect(await spend('try', 9 * HOUR_MS, { name })).toMatchObject({ isAcquired: true });
      for (const name of names) expect(await spend('try', 0, { name })).toMatchObject({ isAcquired: false });
      expect(await spend('try', 0, { group: newGroup() })).toEqual({ isAcquired: true, nextMs: 0 });
      const { rates } = (await kit.engine()).capabilities;
      expect(await rates!.acquire({ group, name: 'a', count: 1, perMs: 1 })).toMatchObject({ isAcquired: true });
    });

    it('grows with a charge beyond the slack, and reports a wait of at most a day', async () => {
      const spend = await connect(newGroup());
      await spend('try', 3 * HOUR_MS);
      expect(inHours(await spend('charge', 4 * HOUR_MS))).toEqual({ isAcquired: true, nextHours: 5 });
      expect(await spend('charge', 24 * HOUR_MS)).toEqual({ isAcquired: true, nextMs: 24 * HOUR_MS });
    });

    it('is raised by a hold, and never lowered', async () => {
      const spend = await connect(newGroup());
      expect(await spend('hold', 3 * HOUR_MS)).toEqual({ isAcquired: true, nextMs: 3 * HOUR_MS });
      expect(inHours(await spend('hold', HOUR_MS))).toEqual({ isAcquired: true, nextHours: 3 });
      expect(inHours(await spend('try', 0))).toEqual({ isAcquired: false, nextHours: 3 });
      expect(inHours(await spend('hold', 4 * HOUR_MS))).toEqual({ isAcquired: true, nextHours: 4 });
    });

    it('is cleared for one name, and then grows as usual', async () => {
      const spend = await connect(newGroup());
      for (const name of ['', 'other']) await spend('hold', 3 * HOUR_MS, { name });
      for (const name of ['', 'unknown'])
        expect(await spend('clear', 0, { name })).toEqual({ isAcquired: true, nextMs: 0 });
      expect(inHours(await spend('try', 3 * HOUR_MS))).toEqual({ isAcquired: true, nextHours: 1 });
      expect(inHours(await spend('try', 0, { name: 'other' }))).toEqual({ isAcquired: false, nextHours: 3 });
    });

    it('admits no burst after a hold', async () => {
      const spend = await connect(newGroup());
      await spend('hold', 5);
      await until('the hold has ended', async () => (await spend('try', HOUR_MS)).isAcquired, WAIT_MS);
      expect(inHours(await spend('try', HOUR_MS))).toEqual({ isAcquired: false, nextHours: 1 });
    });

    it('keeps a hold while many other names are spent', async () => {
      const spend = await connect(newGroup());
      await spend('hold', HOUR_MS);
      await Promise.all(Array.from({ length: 1_001 }, (_, name) => spend('try', 0.25, { name: `${name}` })));
      expect(inHours(await spend('try', 0))).toEqual({ isAcquired: false, nextHours: 1 });
    });

    if (!kit.tested.features.durable) return;
    it('survives a restart', async () => {
      const group = newGroup();
      const before = await connect(group);
      await before('hold', 3 * HOUR_MS);
      await before('hold', 3 * HOUR_MS, { name: 'ended' });
      await before('clear', 0, { name: 'ended' });
      await kit.restart();
      const after = await connect(group);
      const permit = await until('the server responds', () => after('try', 0), WAIT_MS);
      expect(inHours(permit)).toEqual({ isAcquired: false, nextHours: 3 });
      expect(await after('try', 0, { name: 'ended' })).toEqual({ isAcquired: true, nextMs: 0 });
    });
  });
}
