import { describe, expect, it } from '@jest/globals';
import { invariant, type NodeId, nodeId, offset } from '@trunkline/kernel';
import * as fc from 'fast-check';
import { type IsrProposal, LeaderReplication } from './leader-replication.js';

const [LEADER, ...FOLLOWERS] = [1, 2, 3, 4].map(nodeId) as [NodeId, ...NodeId[]];
const MIN_ISR = 2;
const LAG_MS = 100;
const START = 5;

type Event =
  | { readonly kind: 'append'; readonly count: number }
  | { readonly kind: 'fetch'; readonly id: NodeId; readonly behind: number }
  | { readonly kind: 'wait'; readonly ms: number }
  | { readonly kind: 'decide'; readonly how: 'accept' | 'accept, response lost' | 'reject' | 'lose' }
  | { readonly kind: 'metadata' };

const event: fc.Arbitrary<Event> = fc.oneof(
  fc.record({ kind: fc.constant('append' as const), count: fc.integer({ min: 1, max: 3 }) }),
  fc.record({
    kind: fc.constant('fetch' as const),
    id: fc.constantFrom(...FOLLOWERS),
    behind: fc.integer({ min: 0, max: 4 }),
  }),
  fc.record({ kind: fc.constant('wait' as const), ms: fc.integer({ min: 1, max: 150 }) }),
  fc.record({
    kind: fc.constant('decide' as const),
    how: fc.constantFrom('accept', 'accept, response lost', 'reject', 'lose'),
  }),
  fc.constant({ kind: 'metadata' as const }),
);

/** A naive model of one leader epoch, which recomputes everything from the events. */
class Model {
  readonly #leader: LeaderReplication;
  /** The controller's state, changed by compare-and-set. */
  #controller = { partitionEpoch: 0, isr: [LEADER, ...FOLLOWERS.slice(0, 2)] };
  readonly #fetched = new Map<NodeId, number>();
  #end = START;
  #nowMs = 0;
  #sent: IsrProposal | undefined;

  constructor() {
    this.#leader = new LeaderReplication(
      { nodeId: LEADER, lagMaxMs: LAG_MS, brokerEpoch: () => 1n, eligibleEpoch: () => 1n },
      { leaderEpoch: 3, partitionEpoch: 0, replicas: [LEADER, ...FOLLOWERS], isr: this.#controller.isr },
      { epochStart: offset(START), ownEnd: offset(START), highWatermark: offset(0), minIsr: MIN_ISR, nowMs: 0 },
    );
  }

  play(next: Event): void {
    const before = this.#leader.highWatermark;
    this.#do(next);
    const proposal = this.#leader.takeProposal();
    if (proposal !== undefined) this.#sent = proposal;
    this.#check(before);
  }

  #do(next: Event): void {
    const leader = this.#leader;
    switch (next.kind) {
      case 'append':
        this.#end += next.count;
        return leader.reached(offset(this.#end), this.#nowMs);
      case 'fetch': {
        const at = Math.max(this.#fetched.get(next.id) ?? 0, this.#end - next.behind);
        this.#fetched.set(next.id, at);
        const fetch = { replica: next.id, brokerEpoch: 1n, endOffset: offset(at), startOffset: offset(0) };
        return leader.fetched(fetch, this.#nowMs, offset(0));
      }
      case 'wait':
        this.#nowMs += next.ms;
        return leader.tick(this.#nowMs);
      case 'decide':
        return this.#decide(next.how);
      case 'metadata': {
        const state = { leaderEpoch: 3, replicas: [LEADER, ...FOLLOWERS], ...this.#controller };
        return void leader.become(state, this.#nowMs);
      }
    }
  }

  #decide(how: 'accept' | 'accept, response lost' | 'reject' | 'lose'): void {
    const proposal = this.#sent;
    if (proposal === undefined) return;
    const settle = (error: string): void => this.#leader.settle(proposal, { kind: 'refused', error }, this.#nowMs);
    if (how === 'lose') return settle('REQUEST_TIMED_OUT');
    this.#sent = undefined; // Delivered once; it is resent only if the response is lost.
    if (proposal.partitionEpoch !== this.#controller.partitionEpoch) return settle('INVALID_UPDATE_VERSION');
    if (how === 'reject') return settle('INELIGIBLE_REPLICA'); // Returned only if nothing was accepted before.
    const isr = proposal.isr.map(({ brokerId }) => brokerId);
    this.#controller = { partitionEpoch: proposal.partitionEpoch + 1, isr };
    if (how === 'accept, response lost') return settle('REQUEST_TIMED_OUT');
    this.#leader.settle(proposal, { kind: 'state', leaderEpoch: 3, ...this.#controller }, this.#nowMs);
  }

  #check(before: number): void {
    const { highWatermark, maximalIsr, isr } = this.#leader;
    invariant(highWatermark >= before && highWatermark <= this.#end, 'the watermark rises, and not above the end');
    invariant(highWatermark === before || isr.length >= MIN_ISR, 'nothing is committed below the minimum');
    // Every replica that the controller may elect has everything that was committed in this epoch.
    for (const id of this.#controller.isr) {
      invariant(maximalIsr.includes(id), 'the maximal ISR includes the controller’s');
      const has = id === LEADER ? this.#end : (this.#fetched.get(id) ?? -1);
      invariant(highWatermark === before || has >= highWatermark, 'every electable replica has the committed records');
    }
  }

  /** All followers fetch and the controller responds, after which everything is committed. */
  calm(): void {
    for (let round = 0; round < 12; round++) {
      this.play({ kind: 'metadata' });
      this.play({ kind: 'wait', ms: 251 });
      for (const id of FOLLOWERS) {
        this.play({ kind: 'fetch', id, behind: 0 });
        this.play({ kind: 'decide', how: 'accept' });
      }
    }
    expect(this.#leader.highWatermark).toBe(this.#end);
    expect(this.#leader.isr.toSorted((one, other) => one - other)).toEqual([LEADER, ...FOLLOWERS]);
  }
}

describe('the leader’s ISR and watermark logic', () => {
  it('commits nothing that an electable replica lacks, whatever is delayed, lost or rejected', async () => {
    await fc.assert(
      fc.property(fc.array(event, { maxLength: 80 }), (events) => {
        const model = new Model();
        for (const each of events) model.play(each);
        model.calm();
      }),
      { numRuns: 300 },
    );
  });
});
