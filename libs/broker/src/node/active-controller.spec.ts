import { describe, expect, it } from '@jest/globals';
import { until } from '@trunkline/testing';
import { ControllerWorld, HEARTBEAT_MS, SESSION_MS } from '../../test/controller-world.js';
import { settled } from '../../test/server-world.js';

/** Advances the clock in small steps, and runs everything that becomes due. */
async function pass(world: ControllerWorld, ms: number): Promise<void> {
  for (let gone = 0; gone < ms; gone += 50) {
    world.clock.advance(50);
    await settled();
    await settled();
  }
}

describe('ActiveController', () => {
  it('unfences a broker that has applied its own registration', async () => {
    const world = await ControllerWorld.open();
    await world.register(2);
    expect(world.fenced).toEqual([2]);
    expect(await world.beat(2, { offset: 0 })).toMatchObject({ isCaughtUp: false, isFenced: true });
    expect(await world.beat(2)).toMatchObject({ isCaughtUp: true, isFenced: false });
    expect(world.fenced).toEqual([]);
  });

  it('fences a silent broker after its session timeout, and not before', async () => {
    const world = await ControllerWorld.open(2, 3);
    for (let each = 0; each < 6; each += 1) {
      await pass(world, HEARTBEAT_MS);
      await world.beat(3);
    }
    expect(world.clock.monotonicMs()).toBeGreaterThanOrEqual(SESSION_MS);
    await until('2 is fenced', () => world.fenced.join() === '2');
  });

  it('immediately fences a broker whose connection closed and whose port refuses connections', async () => {
    const world = await ControllerWorld.open(2, 3);
    world.found = 'refused';
    world.hangUp(2);
    await pass(world, 100);
    await until('2 is fenced', () => world.fenced.join() === '2');
    expect(world.probed).toEqual([2]);
    expect(world.lines.join()).toContain('broker 2 is fenced');
  });

  it('gives a broker that still listens time to reconnect', async () => {
    const world = await ControllerWorld.open(2);
    world.found = 'listens';
    world.hangUp(2);
    await pass(world, HEARTBEAT_MS);
    expect(world.fenced).toEqual([]);
    await world.beat(2);
    await pass(world, HEARTBEAT_MS);
    expect(world.fenced).toEqual([]);
  });

  it('fences a broker that does not reconnect although its port is open', async () => {
    const world = await ControllerWorld.open(2);
    world.found = 'listens';
    world.hangUp(2);
    await pass(world, 1_000);
    await until('2 is fenced', () => world.fenced.join() === '2');
  });

  it('does not probe a broker when an older connection closes', async () => {
    const world = await ControllerWorld.open(2);
    const endOld = world.leaveConnection(2);
    await world.beat(2);
    endOld();
    await pass(world, 200);
    expect(world.probed).toEqual([]);
  });

  it('acknowledges a change when every live broker has applied it', async () => {
    const world = await ControllerWorld.open(2, 3);
    await world.beat(2);
    await world.beat(3);
    await world.register(4); // A change.
    let done = false;
    const applied = world.active.appliedEverywhere().then(() => (done = true));
    await world.beat(2);
    await settled();
    expect(done).toBe(false);
    await world.beat(3);
    await applied;
  });

  it('does not wait for a broker whose connection has closed', async () => {
    const world = await ControllerWorld.open(2, 3);
    await world.register(4);
    const applied = world.active.appliedEverywhere();
    await world.beat(2);
    world.hangUp(3);
    await applied;
  });

  it('waits at most a second for a slow broker', async () => {
    const world = await ControllerWorld.open(2);
    await world.register(4);
    const applied = world.active.appliedEverywhere();
    await pass(world, 1_000);
    await applied;
  });

  it('rejects a heartbeat with a stale broker epoch', async () => {
    const world = await ControllerWorld.open(2);
    world.epochs.set(2, world.epochs.get(2)! - 1n);
    await expect(world.beat(2)).rejects.toMatchObject({ code: 'STALE_BROKER_EPOCH' });
  });
});
