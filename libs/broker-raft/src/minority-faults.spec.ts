import { describe, expect, it } from '@jest/globals';
import { nodeId, type NodeId, type Uuid } from '@trunkline/kernel';
import { SimRandom } from '@trunkline/test-support';
import { ScriptNode, bytesOf } from '../test/script-node.js';
import type { Effects, Input, Voter } from './index.js';

const { SEED, RUNS = '60' } = process.env;
const first = Number(SEED ?? 1);
const runs = SEED === undefined ? Number(RUNS) : 1;
const FAULTS = 5;
/** A connected majority must commit again within this time, whatever the other nodes do. */
const LIMIT_MS = 5000;
const SETTLE_MS = 1000;
const SYNC_MS = 2;

interface Event {
  readonly atMs: number;
  readonly run: () => void;
}

/** Nodes in virtual time. Each direction of each link has its own delay, and can be cut silently and independently. */
class Simulation {
  nowMs = 0;
  readonly nodes = new Map<number, ScriptNode>();
  readonly cut = new Set<string>();
  readonly #events: Event[] = [];
  readonly #delays = new Map<string, number>();
  readonly #tickets = new Map<number, (response: Effects['answers'][number], at: ScriptNode) => void>();
  #ticket = 0;

  constructor(
    readonly random: SimRandom,
    size: number,
  ) {
    const voters: readonly Voter[] = Array.from({ length: size }, (_, at) => ({
      id: nodeId(at + 1),
      directoryId: `disk-${at + 1}` as Uuid,
      endpoints: [],
    }));
    for (const { id, directoryId } of voters) {
      for (const other of voters) this.#delays.set(`${id} ${other.id}`, 0.2 + random.below(random.chance(50) ? 3 : 40));
      const node = new ScriptNode(id, directoryId, { initialVoters: voters, random });
      this.nodes.set(id, node);
      node.start();
      this.step(node, { kind: 'tick' });
    }
  }

  /** Returns the highest high watermark among these nodes. */
  committed(ids: readonly number[]): number {
    return Math.max(...ids.map((id) => this.nodes.get(id)!.raft.status().highWatermark));
  }

  run(untilMs: number): void {
    for (;;) {
      const wakes = [...this.nodes.values()].toSorted((left, right) => left.wakeAtMs - right.wakeAtMs);
      const event = this.#events[0];
      const wake = wakes[0]!;
      const nextMs = Math.min(wake.wakeAtMs, event?.atMs ?? Number.POSITIVE_INFINITY);
      if (nextMs > untilMs) break;
      this.nowMs = Math.max(this.nowMs, nextMs);
      if (event !== undefined && event.atMs <= wake.wakeAtMs) this.#events.shift()!.run();
      else this.step(wake, { kind: 'tick' });
    }
    this.nowMs = untilMs;
  }

  propose(): void {
    for (const node of this.nodes.values()) {
      const { isReady, epoch } = node.raft.status();
      if (isReady) this.step(node, { kind: 'propose', ticket: 0, epoch, count: 1, bytes: bytesOf('x') });
    }
  }

  step(node: ScriptNode, input: Input): void {
    const { send, answers, sync } = node.step(input, this.nowMs);
    if (sync !== undefined) this.#later(SYNC_MS, () => this.step(node, { kind: 'stable', ...sync }));
    for (const { to, correlation, request } of send) {
      this.#transmit(node.id, to.id, () => {
        const ticket = ++this.#ticket;
        this.#tickets.set(ticket, ({ response, readLog }, at) => {
          const isRead = response.api === 'fetch' && readLog !== undefined;
          const full = isRead ? { ...response, records: at.read(readLog.from, readLog.until) } : response;
          this.#transmit(to.id, node.id, () => this.step(node, { kind: 'response', correlation, response: full }));
        });
        this.step(this.nodes.get(to.id)!, { kind: 'request', ticket, request });
      });
    }
    for (const answer of answers) {
      this.#tickets.get(answer.ticket)?.(answer, node);
      this.#tickets.delete(answer.ticket);
    }
  }

  #transmit(from: NodeId, to: NodeId, arrive: () => void): void {
    this.#later(this.#delays.get(`${from} ${to}`)!, () => {
      if (!this.cut.has(`${from} ${to}`)) arrive();
    });
  }

  #later(ms: number, run: () => void): void {
    const atMs = this.nowMs + ms;
    const index = this.#events.findIndex((other) => other.atMs > atMs);
    this.#events.splice(index < 0 ? this.#events.length : index, 0, { atMs, run });
  }
}

/** Picks the majority that stays healthy. The leader is left out more often than other nodes. */
function someMajority(simulation: Simulation): readonly number[] {
  const { random } = simulation;
  const ids = [...simulation.nodes.keys()];
  const faulty = new Set<number>();
  const leader = ids.find((id) => simulation.nodes.get(id)!.raft.status().isReady);
  if (leader !== undefined && random.chance(75)) faulty.add(leader);
  while (faulty.size * 2 + 1 < ids.length && random.chance(80)) faulty.add(ids[random.below(ids.length)]!);
  return ids.filter((id) => !faulty.has(id));
}

/** Cuts some or all links that involve a faulty node. Links between healthy nodes are never cut. */
function cutAround(simulation: Simulation, healthy: readonly number[]): void {
  const percent = [20, 50, 80, 100][simulation.random.below(4)]!;
  for (const from of simulation.nodes.keys()) {
    for (const to of simulation.nodes.keys()) {
      const isOwn = healthy.includes(from) && healthy.includes(to);
      if (from !== to && !isOwn && simulation.random.chance(percent)) simulation.cut.add(`${from} ${to}`);
    }
  }
}

function play(seed: number): string | undefined {
  const random = new SimRandom(seed);
  const simulation = new Simulation(random, random.chance(50) ? 3 : 5);
  simulation.run(3000);
  for (let fault = 0; fault < FAULTS; fault++) {
    const healthy = someMajority(simulation);
    cutAround(simulation, healthy);
    // Commits from before the partition may still propagate for a while.
    simulation.run(simulation.nowMs + SETTLE_MS);
    const before = simulation.committed(healthy);
    const untilMs = simulation.nowMs + LIMIT_MS;
    while (simulation.nowMs < untilMs && simulation.committed(healthy) === before) {
      simulation.propose();
      simulation.run(simulation.nowMs + 100);
    }
    if (simulation.committed(healthy) === before) {
      const roles = [...simulation.nodes.values()].map(
        ({ id, raft }) => `${id} ${raft.status().role} e${raft.status().epoch}`,
      );
      return `SEED=${seed}: fault ${fault}: ${healthy.join(' ')} make no progress; cut: ${[...simulation.cut].join(', ')}; ${roles.join(', ')}`;
    }
    simulation.cut.clear();
    simulation.run(simulation.nowMs + random.below(4000));
  }
  return undefined;
}

describe('a connected majority', () => {
  it('elects a leader and commits while the other nodes are fully, partly or asymmetrically partitioned', () => {
    const stuck = Array.from({ length: runs }, (_, at) => play(first + at)).filter((each) => each !== undefined);
    expect(stuck).toEqual([]);
  });
});
