import { describe, expect, it, jest } from '@jest/globals';
import { until } from '@trunkline/test-support';
import { ControllerFixture, HEARTBEAT_MS, SESSION_MS } from '../../test/controller-fixture.js';
import { settled } from '../../test/server-fixture.js';

/** Advances the clock in small steps, and runs everything that becomes due. */
async function advance(fixture: ControllerFixture, ms: number): Promise<void> {
  for (let elapsedMs = 0; elapsedMs < ms; elapsedMs += 50) {
    fixture.clock.advance(50);
    await settled();
    await settled();
  }
}

describe('ActiveController', () => {
  it('unfences a broker that has applied its own registration', async () => {
    const fixture = await ControllerFixture.open();
    await fixture.register(2);
    expect(fixture.fenced).toEqual([2]);
    expect(await fixture.heartbeat(2, { offset: 0 })).toMatchObject({ isCaughtUp: false, isFenced: true });
    expect(await fixture.heartbeat(2)).toMatchObject({ isCaughtUp: true, isFenced: false });
    expect(fixture.fenced).toEqual([]);
  });

  it('fences a silent broker after its session timeout, and not before', async () => {
    const fixture = await ControllerFixture.open(2, 3);
    for (let each = 0; each < 6; each += 1) {
      await advance(fixture, HEARTBEAT_MS);
      await fixture.heartbeat(3);
    }
    expect(fixture.clock.monotonicMs()).toBeGreaterThanOrEqual(SESSION_MS);
    await until('2 is fenced', () => fixture.fenced.join() === '2');
  });

  it('fences only the silent broker while heartbeats wait behind a slow change', async () => {
    const fixture = await ControllerFixture.open(2, 3);
    let finishWrite = () => {};
    const written = new Promise<void>((resolve) => (finishWrite = resolve));
    const append = fixture.log.append.bind(fixture.log);
    jest.spyOn(fixture.log, 'append').mockImplementationOnce((records) => written.then(() => append(records)));
    const pending: Promise<unknown>[] = [fixture.register(4)];
    for (let elapsedMs = 0; elapsedMs < 4 * SESSION_MS; elapsedMs += HEARTBEAT_MS) {
      await advance(fixture, HEARTBEAT_MS);
      pending.push(fixture.heartbeat(3));
    }
    finishWrite();
    await Promise.all(pending);
    await until('2 is fenced', () => fixture.lines.join().includes('broker 2 is fenced'));
    expect(fixture.lines.join()).not.toContain('broker 3 is fenced');
  });

  it('does not fence its own broker while no other is registered', async () => {
    const fixture = await ControllerFixture.open(1);
    await advance(fixture, 3 * SESSION_MS);
    expect(fixture.fenced).toEqual([]);
    await fixture.admit(2);
    await advance(fixture, SESSION_MS);
    await until('1 is fenced', () => fixture.fenced.some((id) => id === 1));
  });

  it('immediately fences a broker whose connection closed and whose port refuses connections', async () => {
    const fixture = await ControllerFixture.open(2, 3);
    fixture.found = 'refused';
    fixture.disconnect(2);
    await advance(fixture, 100);
    await until('2 is fenced', () => fixture.fenced.join() === '2');
    expect(fixture.probed).toEqual([2]);
    expect(fixture.lines.join()).toContain('broker 2 is fenced');
  });

  it('gives a broker that still listens time to reconnect', async () => {
    const fixture = await ControllerFixture.open(2);
    fixture.found = 'listens';
    fixture.disconnect(2);
    await advance(fixture, HEARTBEAT_MS);
    expect(fixture.fenced).toEqual([]);
    await fixture.heartbeat(2);
    await advance(fixture, HEARTBEAT_MS);
    expect(fixture.fenced).toEqual([]);
  });

  it('fences a broker that does not reconnect although its port is open', async () => {
    const fixture = await ControllerFixture.open(2);
    fixture.found = 'listens';
    fixture.disconnect(2);
    await advance(fixture, 1_000);
    await until('2 is fenced', () => fixture.fenced.join() === '2');
  });

  it('does not probe a broker when an older connection closes', async () => {
    const fixture = await ControllerFixture.open(2);
    const endOld = fixture.leaveConnection(2);
    await fixture.heartbeat(2);
    endOld();
    await advance(fixture, 200);
    expect(fixture.probed).toEqual([]);
  });

  it('acknowledges a change when every live broker has applied it', async () => {
    const fixture = await ControllerFixture.open(2, 3);
    await fixture.heartbeat(2);
    await fixture.heartbeat(3);
    await fixture.register(4); // A change.
    let done = false;
    const applied = fixture.active.waitForPropagation().then(() => (done = true));
    await fixture.heartbeat(2);
    await settled();
    expect(done).toBe(false);
    await fixture.heartbeat(3);
    await applied;
  });

  it('does not wait for a broker whose connection has closed', async () => {
    const fixture = await ControllerFixture.open(2, 3);
    await fixture.register(4);
    const applied = fixture.active.waitForPropagation();
    await fixture.heartbeat(2);
    fixture.disconnect(3);
    await applied;
  });

  it('waits at most a second for a slow broker', async () => {
    const fixture = await ControllerFixture.open(2);
    await fixture.register(4);
    const applied = fixture.active.waitForPropagation();
    await advance(fixture, 1_000);
    await applied;
  });

  it('rejects a heartbeat with a stale broker epoch', async () => {
    const fixture = await ControllerFixture.open(2);
    fixture.epochs.set(2, fixture.epochs.get(2)! - 1n);
    await expect(fixture.heartbeat(2)).rejects.toMatchObject({ code: 'STALE_BROKER_EPOCH' });
  });
});
