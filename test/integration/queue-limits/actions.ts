import type { Fleet } from './fleet.js';
import type { Action } from './scenario.js';

const HOUR_MS = 3_600_000;

/** Each resolves with the promise about timing that was broken, if any. Those count only in virtual time. */
export const ACTIONS: Readonly<Record<Action, (fleet: Fleet) => Promise<string | false>>> = {
  async addTenant(fleet) {
    await fleet.send(1, 'late');
    await fleet.pass(4);
    return !fleet.runs.some(({ tenant }) => tenant === 'late') && 'a new tenant waits for the backlog of others';
  },

  async addWorker(fleet) {
    const added = await fleet.addWorker();
    const runs = await fleet.pass(6);
    const { rate, tenantRate, tenantConcurrency } = fleet.scenario.options;
    const addsCapacity = rate?.global === false && (tenantRate ?? tenantConcurrency) === undefined;
    const share = runs.filter(({ worker }) => worker === added).length;
    const isStarved = addsCapacity && fleet.sent - fleet.runs.length > 20 && share < 3 * rate.count;
    return isStarved && 'an added worker uses less than half of its rate';
  },

  async breakKind(fleet) {
    const { breaker, rate } = fleet.scenario.options;
    if (breaker === undefined) return false;
    fleet.isBroken = true;
    await Promise.all(Array.from({ length: 40 }, () => fleet.operator.enqueue(fleet.kinds.fragile, 0)));
    await fleet.pass(2);
    await fleet.send(2, undefined, 'c');
    await fleet.pass(rate === undefined || rate.by !== undefined ? 4 : 16);
    fleet.isBroken = false;
    return !fleet.runs.some(({ site }) => site === 'c') && 'a broken kind stops another';
  },

  async occupyWorkers(fleet) {
    let open = (): void => {};
    fleet.gate = new Promise((resolve) => (open = resolve));
    await fleet.send(6, undefined, 'd');
    await fleet.pass(8);
    open();
    await fleet.pass(1);
    return false;
  },

  async pauseQueue(fleet) {
    const group = fleet.operator.group(fleet.queue);
    await group.pause();
    await fleet.pass(1);
    const runs = await fleet.pass(2);
    await group.resume();
    return runs.length > 0 && 'a paused queue starts jobs';
  },

  async pauseTenant(fleet) {
    const large = fleet.operator.tenant(fleet.queue, 'large');
    await large.pause();
    await fleet.pass(8); // The jobs that are leased still start.
    const runs = await fleet.pass(2);
    await large.resume();
    return runs.some(({ tenant }) => tenant === 'large') && 'a paused tenant keeps starting jobs';
  },

  async replaceWorker(fleet) {
    await fleet.stop(fleet.workers[0]!);
    await fleet.addWorker();
    return await stallAfter(fleet, 'a restart');
  },

  async startOtherKind(fleet) {
    const bus = fleet.bus();
    bus.work(fleet.kinds.other, () => {});
    await bus.start();
    await fleet.send(8, 'medium', 'e');
    await fleet.pass(2);
    await fleet.stop(bus);
    return false;
  },

  async stepClock(fleet) {
    fleet.environment.virtual?.stepServerClock(-HOUR_MS);
    return await stallAfter(fleet, "a step of the server's clock");
  },
};

async function stallAfter(fleet: Fleet, cause: string): Promise<string | false> {
  await fleet.pass(3);
  const runs = await fleet.pass(3);
  return runs.length === 0 && fleet.runs.length < fleet.sent && `the queue stalls after ${cause}`;
}
