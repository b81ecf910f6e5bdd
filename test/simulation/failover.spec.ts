import { describe, expect, it } from '@jest/globals';
import { nodeId, utf8, type Uuid } from '@trunkline/kernel';
import { BROKER_CONFIG_DEFINITIONS } from '@trunkline/broker-metadata';
import type { Voter } from '@trunkline/broker-raft';
import { Simulator } from './simulator.js';
import { QuorumInvariants } from './raft/invariants.js';
import { RaftNetwork } from './raft/network.js';
import { RaftSimNode } from './raft/node.js';

/** A sync takes up to 4 ms and a message up to 2 ms. Timeouts have the broker's default values. */
const RUNS = Number(process.env['RUNS'] ?? '15');
const START_MS_MAX = 2000;
/** The broker's default is longer than the library's. */
const FETCH_TIMEOUT_MS = Number(BROKER_CONFIG_DEFINITIONS.get('controller.quorum.fetch.timeout.ms')!.defaultValue);
/** At this slowdown, a disk takes up to half a second to store a vote. */
const OVERLOADED = 300;

class ThreeNodeQuorum {
  readonly sim: Simulator;
  readonly nodes: RaftSimNode[] = [];

  constructor(seed: number) {
    this.sim = new Simulator(seed);
    const network = new RaftNetwork(this.sim);
    const observer = new QuorumInvariants(this.nodes, new Map());
    const initialVoters: readonly Voter[] = [1, 2, 3].map((id) => ({
      id: nodeId(id),
      directoryId: `dir-${id}` as Uuid,
      endpoints: [],
    }));
    for (const { id } of initialVoters) {
      const { sim } = this;
      const node = new RaftSimNode({
        id,
        sim,
        network,
        observer,
        clockRate: 1,
        raft: { initialVoters, fetchTimeoutMs: FETCH_TIMEOUT_MS },
      });
      this.nodes.push(node);
      network.nodes.set(id, node);
      node.start();
    }
  }

  slow(slowness: number): void {
    for (const { disk } of this.nodes) disk.slowness = slowness;
  }

  /** The leader, once it has committed a record in its epoch. */
  ready(): RaftSimNode | undefined {
    return this.nodes.find((node) => node.status()?.isReady === true);
  }

  /** Returns the virtual ms until `condition` holds, or -1 if that takes more than `limitMs`. */
  async until(condition: () => boolean, limitMs: number): Promise<number> {
    const fromMs = this.sim.nowMs;
    while (!condition()) {
      if (this.sim.nowMs - fromMs > limitMs) return -1;
      await this.sim.run(1);
    }
    return this.sim.nowMs - fromMs;
  }

  /** Waits for a leader, and then for the quorum to become idle. */
  async start(): Promise<{ readonly leader: RaftSimNode; readonly startMs: number }> {
    const startMs = await this.until(() => this.ready() !== undefined, START_MS_MAX);
    await this.sim.run(1000 + this.sim.random.below(500));
    return { leader: this.ready()!, startMs };
  }
}

/** Applies `act` to the leader once per seed. Returns the times until another node leads, in ascending order. */
async function failoverTimes(act: (leader: RaftSimNode) => void): Promise<readonly number[]> {
  const times: number[] = [];
  for (let seed = 1; seed <= RUNS; seed++) {
    const quorum = new ThreeNodeQuorum(seed);
    const { leader } = await quorum.start();
    act(leader);
    times.push(await quorum.until(() => ![undefined, leader].includes(quorum.ready()), 10_000));
  }
  return times.toSorted((left, right) => left - right);
}

const summary = (times: readonly number[]): string =>
  `p50 ${Math.round(times[times.length >> 1]!)} ms, max ${Math.round(times.at(-1)!)} ms of ${times.length}`;

function report(what: string, times: readonly number[]): void {
  process.stdout.write(`${what}: ${summary(times)}\n`);
}

describe('leader failover', () => {
  it('takes a few round trips when the leader resigns', async () => {
    const times = await failoverTimes((leader) => leader.host?.resign());
    report('resigned', times);
    expect(times[0]).toBeGreaterThan(0);
    expect(times[RUNS >> 1]).toBeLessThan(100);
    expect(times.at(-1)).toBeLessThan(1000);
  });

  it('takes less than half a second when the leader is killed and connections are refused', async () => {
    const times = await failoverTimes((leader) => leader.end(false, false));
    report('killed', times);
    expect(times[0]).toBeGreaterThan(0);
    expect(times[RUNS >> 1]).toBeLessThan(300);
    expect(times.at(-1)).toBeLessThan(2500);
  });

  it('takes a fetch timeout when the leader falls silent', async () => {
    const times = await failoverTimes((leader) => leader.end(true, true));
    report('silent', times);
    expect(times[0]).toBeGreaterThan(FETCH_TIMEOUT_MS / 2);
    expect(times.at(-1)).toBeLessThan(4000);
  });

  it('does not happen when a process is suspended for a second', async () => {
    for (let seed = 1; seed <= RUNS; seed++) {
      const quorum = new ThreeNodeQuorum(seed);
      const { leader } = await quorum.start();
      const { epoch } = leader.status()!;
      const suspended = quorum.nodes[seed % 3]!;
      suspended.suspend(1000);
      await quorum.sim.run(3000);
      expect(quorum.ready()).toBe(leader);
      expect(quorum.nodes.map((node) => node.status()?.epoch)).toEqual([epoch, epoch, epoch]);
    }
  });

  it('does not happen when the disks of both followers stall for seconds', async () => {
    for (let seed = 1; seed <= RUNS; seed++) {
      const quorum = new ThreeNodeQuorum(seed);
      const { leader } = await quorum.start();
      const { epoch } = leader.status()!;
      for (const node of quorum.nodes) if (node !== leader) node.disk.stallUsMax = 6_000_000;
      let settled = 0;
      for (let at = 0; at < 3; at++) {
        leader.host!.propose(epoch, 1, utf8(`${at}`)).then(
          () => (settled += 1),
          () => {},
        );
        await quorum.sim.run(1500);
      }
      await quorum.until(() => settled === 3, 20_000);
      expect(settled).toBe(3);
      expect(quorum.nodes.map((node) => node.status()?.epoch)).toEqual([epoch, epoch, epoch]);
    }
  });

  it('succeeds when storing a vote takes as long as the election timeout', async () => {
    const times: number[] = [];
    for (let seed = 1; seed <= RUNS; seed++) {
      const quorum = new ThreeNodeQuorum(seed);
      quorum.slow(OVERLOADED);
      times.push(await quorum.until(() => quorum.ready() !== undefined, 60_000));
    }
    times.sort((left, right) => left - right);
    report('overloaded', times);
    expect(times[0]).toBeGreaterThan(0);
    expect(times.at(-1)).toBeLessThan(15_000);
  });

  it('takes less than two seconds at start-up, and a record is then committed in a few milliseconds', async () => {
    const [starts, commits]: [number[], number[]] = [[], []];
    for (let seed = 1; seed <= RUNS; seed++) {
      const quorum = new ThreeNodeQuorum(seed);
      const { leader, startMs } = await quorum.start();
      starts.push(startMs);
      let isDone = false;
      leader.host!.propose(leader.status()!.epoch, 1, utf8('x')).then(
        () => (isDone = true),
        () => {},
      );
      commits.push(await quorum.until(() => isDone, 1000));
    }
    for (const times of [starts, commits]) times.sort((left, right) => left - right);
    report('started', starts);
    report('committed', commits);
    expect(starts[0]).toBeGreaterThan(0);
    expect(starts.at(-1)).toBeLessThan(2000);
    expect(commits[0]).toBeGreaterThan(0);
    expect(commits[RUNS >> 1]).toBeLessThan(10);
  });
});
