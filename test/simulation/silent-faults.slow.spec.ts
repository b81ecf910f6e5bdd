// How long partitions stall under one silent fault, with the default timeouts. Times are virtual.
import { afterEach, describe, expect, it } from '@jest/globals';
import { ProbedCluster } from './cluster/probed-cluster.js';

const STALL_MS_MAX = 4_000;
const STALL_AFTER_MS_MAX = 2_000;
/** Just after a retransmission at about 6 s. The next would be at about 13 s. */
const FAULT_MS = 7_000;

let cluster: ProbedCluster;
afterEach(() => cluster.close());

const FAULTS: Record<string, (cluster: ProbedCluster) => void> = {
  'a silent broker': (c) => c.drop([c.first], [c.controller, c.second], 'both'),
  'a silent controller': (c) => c.drop([c.controller], [c.first, c.second], 'both'),
  'a silent link between two brokers': (c) => c.drop([c.first], [c.second], 'both'),
  'drops in one direction between two brokers': (c) => c.drop([c.first], [c.second], 'one way'),
  'drops from the controller to a broker': (c) => c.drop([c.controller], [c.first], 'one way'),
  'a blocked replication port': (c) => c.blockPort([c.controller, c.second], [c.first], 'broker'),
  'a blocked replication port of the controller': (c) => c.blockPort([c.first, c.second], [c.controller], 'broker'),
  'a broker that reaches no replication port': (c) => c.blockPort([c.first], [c.controller, c.second], 'broker'),
  'a blocked controller port': (c) => c.blockPort([c.first, c.second], [c.controller], 'controller'),
  'a paused broker': (c) => c.pause(c.first),
};

describe('with default timeouts', () => {
  it.each(Object.keys(FAULTS))(
    'every partition resumes during %s, and after it',
    async (fault) => {
      cluster = await ProbedCluster.start();
      FAULTS[fault]!(cluster);
      expect(await cluster.longestStallMs(FAULT_MS)).toBeLessThan(STALL_MS_MAX);
      cluster.heal();
      expect(await cluster.longestStallMs(4_000)).toBeLessThan(STALL_AFTER_MS_MAX);
      expect(cluster.partitions().map(({ isr }) => isr.length)).toEqual([3, 3, 3]);
    },
    60_000,
  );

  it.each(['controller', 'first'] as const)(
    'a pause of one second changes nothing (%s node)',
    async (role) => {
      cluster = await ProbedCluster.start();
      const before = cluster.epochs();
      for (const runMs of [1_130, 1_270]) {
        cluster.pause(cluster[role]);
        await cluster.sim.run(1_000);
        cluster.heal();
        await cluster.sim.run(runMs);
      }
      expect(cluster.epochs()).toEqual(before);
    },
    60_000,
  );

  it('a follower whose syncs take longer than a session is slow, not silent', async () => {
    cluster = await ProbedCluster.start();
    const before = cluster.epochs();
    cluster.first.extraLatencyUs = (act, path) => (act === 'sync' && path.includes('/t-') ? 5_000_000 : 0);
    expect(await cluster.longestStallMs(6_000)).toBeGreaterThan(STALL_MS_MAX);
    expect(cluster.epochs()).toEqual(before);
  }, 60_000);

  it.each(['first', 'controller'] as const)(
    'the other nodes take over from one whose syncs hang, until they return (%s node)',
    async (role) => {
      cluster = await ProbedCluster.start();
      const node = cluster[role];
      const untilMs = cluster.sim.nowMs + 17_000;
      node.extraLatencyUs = (act) => (act === 'sync' ? Math.max(0, untilMs - cluster.sim.nowMs) * 1_000 : 0);
      await cluster.longestStallMs(400);
      await cluster.sim.run(15_000);
      expect(await cluster.longestStallMs(1_000)).toBeLessThan(500);
      const hung = { severity: 'unavailable', message: expect.stringContaining('has not returned for 10 s') };
      expect(node.broker!.problems()).toContainEqual(hung);
      await cluster.sim.run(4_000);
      expect(node.broker!.problems()).toEqual([]);
    },
    60_000,
  );

  it('preferred elections skip a broker until its followers reach it again', async () => {
    cluster = await ProbedCluster.start({ 'leader.imbalance.check.interval.seconds': '1' });
    const { first, second, controller } = cluster;
    cluster.blockPort([controller, second], [first], 'broker');
    await cluster.sim.run(STALL_MS_MAX);
    const demoted = cluster.epochs();
    await cluster.sim.run(4_000);
    expect(cluster.epochs()).toEqual(demoted);
    expect(cluster.partitions().map(({ leader }) => leader)).not.toContain(first.id);
    cluster.heal();
    await cluster.sim.run(3_000);
    expect(cluster.partitions().map(({ leader }) => leader)).toEqual([1, 2, 3]);
  }, 60_000);

  it('a leader that is cut off from the controller sends its producers away', async () => {
    cluster = await ProbedCluster.start();
    const { first, controller } = cluster;
    cluster.drop([first], [controller], 'both');
    await cluster.sim.run(10);
    const startedMs = cluster.sim.nowMs;
    const waiting = cluster.produce(first, first.id - 1, 30_000);
    expect(await cluster.sim.settle('the response', waiting, 60_000)).toBe('NOT_LEADER_OR_FOLLOWER');
    expect(cluster.sim.nowMs - startedMs).toBeLessThan(STALL_MS_MAX);
  }, 60_000);

  it.each([
    ['rejects producers', 0.9],
    ['cannot replicate either', 0.3],
  ])(
    'the other nodes take over from one whose disk %s',
    async (_, freeShare) => {
      const reserveBytes = 10_000_000;
      cluster = await ProbedCluster.start({ 'trunkline.disk.reserve.bytes': `${reserveBytes}` });
      cluster.first.disk.capacityBytes = freeShare * reserveBytes;
      expect(await cluster.longestStallMs(12_000)).toBeLessThan(STALL_MS_MAX);
      expect(cluster.partitions().map(({ leader }) => leader)).not.toContain(cluster.first.id);
    },
    60_000,
  );
});
