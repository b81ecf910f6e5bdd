import { describe, expect, it } from '@jest/globals';
import { type Bus, type MoveTarget, Reject, json, queue, topic } from '@trunkline/bus';
import { until } from '../../until.js';
import { Gate, type Kit, WAIT_MS, atLeast, subscribe } from '../kit.js';

async function setUp(kit: Kit, partitions: number) {
  const orders = topic(kit.name('orders'), json<number>(), { partitions });
  const handled: number[] = [];
  const operator = kit.bus('operator');
  await operator.start();
  const start = async (then?: Promise<void>): Promise<Bus> => {
    const bus = kit.bus('billing');
    bus.subscribe(orders, (event) => (handled.push(event), then));
    await bus.start();
    return bus;
  };
  const publish = async (...events: number[]): Promise<void> => {
    for (const event of events) await operator.publish(orders, event, { key: `order-${event}` });
  };
  return { orders, handled, operator, start, publish, group: operator.group(orders, 'billing') };
}

function describeWarnings(kit: Kit): void {
  it('warns about an unknown group, and about the open dead letters of replayed events', async () => {
    const { orders, operator, publish, group } = await setUp(kit, 1);
    const warningsOf = async (offset: number, moved = group): Promise<string[]> => {
      const warnings: string[] = [];
      await moved.pause();
      await moved.moveTo([{ partition: 0, offset }], { onWarning: (warning) => warnings.push(warning) });
      return warnings;
    };
    const bus = kit.bus('billing');
    bus.subscribe(orders, () => Promise.reject(new Reject('no')), { order: 'partition' });
    await bus.start();
    await publish(0, 1, 2, 3);
    const box = operator.deadLetters(group.name);
    await until('all have failed', async () => (await box.redrive({ dryRun: true })).matched === 4, WAIT_MS);
    await bus.drain(WAIT_MS);
    await box.discard(2);
    expect(await warningsOf(4)).toEqual([]);
    expect(await warningsOf(1)).toEqual([expect.stringContaining(`${box.channel}: 1, 3)`)]);
    expect(await warningsOf(0, operator.group(orders, 'biling'))).toEqual([
      expect.stringContaining('nothing was moved'),
    ]);
  });
}

export function describeGroupMoves(kit: Kit): void {
  describe('moving a paused group', () => {
    describeWarnings(kit);

    it('replays from a time once, with several instances and after their restart', async () => {
      const { handled, start, publish, group } = await setUp(kit, 3);
      const instances = await Promise.all([start(), start()]);
      await publish(1, 2, 3);
      const since = new Date(Date.now() + 20);
      await until('the time has passed', () => Date.now() > since.getTime() + 20, WAIT_MS);
      await publish(4, 5, 6, 7);
      await atLeast(7, handled);
      await group.pause();
      await group.moveTo(since);
      expect(handled).toHaveLength(7);
      await group.resume();
      await atLeast(11, handled);
      await Promise.all(instances.map((bus) => bus.drain(WAIT_MS)));
      await start();
      await publish(8);
      await until('the new event is handled', () => handled.includes(8), WAIT_MS);
      expect(handled.toSorted((left, right) => left - right)).toEqual([1, 2, 3, 4, 4, 5, 5, 6, 6, 7, 7, 8]);
    });

    it('needs no instance, and skips unfinished events only on request', async () => {
      const { handled, start, publish, group } = await setUp(kit, 1);
      const first = await start();
      await publish(0, 1, 2);
      await atLeast(3, handled);
      await first.drain(WAIT_MS);
      await group.pause();
      await group.moveTo('earliest');
      await group.moveTo([{ partition: 0, offset: 1 }], { skipUnfinished: true });
      await group.moveTo([{ partition: 0, offset: 3 }]);
      await group.resume();
      await start();
      await atLeast(5, handled);
      expect(handled).toEqual([0, 1, 2, 1, 2]);
    });

    it('changes nothing while a handler runs, or a member does not follow', async () => {
      const { orders, handled, start, publish, group } = await setUp(kit, 1);
      const gate = new Gate();
      const bus = await start(gate.passed);
      await publish(0);
      await atLeast(1, handled);
      await group.pause();
      await expect(group.moveTo('earliest', { timeoutMs: 50 })).rejects.toThrow('still running');
      gate.open();
      await bus.drain(WAIT_MS);
      const offsets: number[] = [];
      await subscribe(await kit.engine(), orders.name, group.name, async ({ offset }) => void offsets.push(offset));
      await expect(group.moveTo('earliest', { timeoutMs: 50 })).rejects.toThrow('cannot follow a move');
      await publish(1);
      await atLeast(1, offsets);
      expect(offsets).toEqual([1]);
    });

    it('rejects a group that is not paused, a queue and an invalid target', async () => {
      const { operator, publish, group } = await setUp(kit, 1);
      await publish(0);
      await expect(group.moveTo('earliest')).rejects.toThrow('the group is not paused');
      await expect(operator.group(queue('jobs', json())).moveTo('earliest')).rejects.toThrow('only the subscribers');
      await group.pause();
      const targets = [
        new Date(NaN),
        5,
        '1h',
        [],
        [null],
        [{ partition: 1, offset: 0 }],
        [{ partition: 0, offset: 2 }],
      ];
      for (const target of targets)
        await expect(group.moveTo(target as MoveTarget)).rejects.toMatchObject({ code: 'MISUSE' });
    });
  });
}
