import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { sleep } from '@trunkline/kernel';
import { BusWorld, RecordingLogger } from '@trunkline/test-support';
import { json } from '../core/contracts/codec.js';
import { call } from '../core/contracts/contract.js';
import type { RespondOptions } from '../core/options/handler-options.js';

const GetOrder = call('orders.get', { request: json<number>(), reply: json<number>(), timeoutMs: 2_000 });
const ADVICE =
  'runs end after their callers have given up (64 running, 3.2 s each, timeout 2 s). ' +
  'If they wait for a pool or another call, set `concurrency` to about 20.';

describe('a responder whose runs end late', () => {
  let world: BusWorld;
  beforeEach(() => void (world = new BusWorld()));
  afterEach(() => world.close());

  /** The payload of a request is its run time. */
  async function start(options: RespondOptions = {}) {
    const logger = new RecordingLogger();
    const [caller, orders] = [world.bus('gateway'), world.bus('orders', { logger })];
    const handler = orders.respond(GetOrder, (runMs) => sleep(world.clock, runMs).then(() => runMs), options);
    await Promise.all([orders.start(), caller.start()]);
    const burst = async (count: number, runMs: number, signal?: AbortSignal): Promise<void> => {
      const send = () => caller.request(GetOrder, runMs, signal && { signal }).catch(() => {});
      await Promise.all([...Array.from({ length: count }, send), world.pass(runMs + 1)]);
    };
    const state = () => ({ warnings: logger.messages('warn'), notice: handler.health().notice });
    return { burst, state, handler };
  }

  it('suggests a concurrency, and has a notice until a run is in time', async () => {
    const { burst, state, handler } = await start();
    await burst(64, 3_200);
    expect(state().warnings).toEqual([`orders.get: ${ADVICE}`]);
    expect(handler.health()).toMatchObject({ state: 'running', notice: expect.stringContaining('`concurrency`') });
    await burst(1, 3_200);
    expect(state().notice).toBeDefined();
    await burst(1, 100);
    expect(state().notice).toBeUndefined();
  });

  it('warns at most once a minute', async () => {
    const { burst, state } = await start();
    for (let round = 0; round < 18; round++) await burst(64, 3_200);
    expect(state().warnings).toHaveLength(1);
    for (let round = 0; round < 2; round++) await burst(64, 3_200);
    expect(state().warnings).toHaveLength(2);
  });

  it('counts late runs against its own concurrency, and never suggests less than 1', async () => {
    const { burst, state } = await start({ concurrency: 1 });
    for (let round = 0; round < 7; round++) await burst(1, 4_500);
    expect(state().warnings).toEqual([]);
    await burst(1, 4_500);
    expect(state().warnings).toEqual([expect.stringMatching(/\(1 running, 4\.5 s each, timeout 2 s\).* about 1\.$/)]);
  });

  it('is silent while half of its slots are free', async () => {
    const { burst, state } = await start();
    await burst(32, 3_200);
    expect(state()).toEqual({ warnings: [], notice: undefined });
  });

  it('is silent while all slots are taken by runs that are just in time', async () => {
    const { burst, state } = await start();
    await burst(64, 1_990);
    expect(state()).toEqual({ warnings: [], notice: undefined });
  });

  it('is silent if callers cancel long before their deadlines', async () => {
    const { burst, state } = await start();
    const controller = new AbortController();
    world.clock.after(100, () => controller.abort());
    await burst(64, 1_000, controller.signal);
    expect(state()).toEqual({ warnings: [], notice: undefined });
  });

  it('is silent if a run in time interrupts the late ones', async () => {
    const { burst, state } = await start({ concurrency: 1 });
    for (let round = 0; round < 20; round++) await burst(1, round % 7 === 6 ? 100 : 2_500);
    expect(state()).toEqual({ warnings: [], notice: undefined });
  });
});
