// Visits every history of three replicas, up to a few epochs and records. In each state all nodes crash, replica 0
// returns with a short or old copy, and the log that is elected must have every committed record.
import { expect, it } from '@jest/globals';
import { nodeId } from '@trunkline/kernel';
import type { PartitionImage } from '../../image/image.js';
import { type ComparedReplica, compareLogs } from './log-comparison.js';

const LAST_EPOCH = Number(process.env.MODEL_EPOCH ?? 3);
const RECORDS_MAX = Number(process.env.MODEL_RECORDS ?? 2);
const IDS = [0, 1, 2];

/** A log is a string with one digit for each record: its leader epoch. */
interface State {
  readonly logs: readonly string[];
  readonly epoch: number;
  readonly leader: number;
  /** The replica that is in neither the ISR nor the ELR, or -1. */
  readonly stale: number;
  readonly committed: string;
  /** The log of replica 0 as its node's checkpoint expects it. Periodic checkpoints would only expose more. */
  readonly saved: string;
  /** An earlier log of replica 0. */
  readonly old: string;
}

function commonPrefix(a: string, b: string): string {
  return b.startsWith(a) ? a : commonPrefix(a.slice(0, -1), b);
}

function* fetches(state: State, id: number): Generator<State> {
  const { logs, leader, epoch, committed, saved } = state;
  const [own, source] = [logs[id]!, logs[leader]!];
  const agreed = commonPrefix(own, source);
  if (agreed !== own) {
    yield { ...state, logs: logs.with(id, agreed), saved: id === 0 ? saved.slice(0, agreed.length) : saved };
    return;
  }
  for (let end = own.length + 1; end <= source.length; end++) {
    const log = source.slice(0, end);
    // The condition of the broker's FollowerRole.
    const checkpoints = id === 0 && Number(log[own.length]) < epoch - 1 && end >= committed.length;
    yield { ...state, logs: logs.with(id, log), saved: checkpoints ? log : saved };
  }
  if (id === state.stale && own.startsWith(committed)) yield { ...state, stale: -1 };
}

function* successors(state: State): Generator<State> {
  const { logs, leader, epoch, stale } = state;
  const inSync = IDS.filter((id) => id !== stale);
  yield { ...state, old: logs[0]! };
  if (logs[leader]!.length < RECORDS_MAX) yield { ...state, logs: logs.with(leader, `${logs[leader]}${epoch}`) };
  if (inSync.every((id) => logs[leader]!.startsWith(logs[id]!)))
    yield { ...state, committed: inSync.map((id) => logs[id]!).reduce(commonPrefix) };
  if (epoch < LAST_EPOCH) for (const id of inSync) yield { ...state, leader: id, epoch: epoch + 1 };
  for (const id of IDS.filter((each) => each !== leader)) {
    yield* fetches(state, id);
    if (stale === -1) yield { ...state, stale: id };
  }
}

function described(id: number, records: string, highWatermark: number) {
  const epochs = Array.from(new Set(records), (epoch) => ({
    epoch: Number(epoch),
    endOffset: records.lastIndexOf(epoch) + 1,
  }));
  const extent = { startOffset: 0, endOffset: records.length, highWatermark, epochs: epochs.toReversed() };
  return { brokerId: nodeId(id), brokerEpoch: 1n, hasCrashed: true, isDurable: true, leaderEpoch: 9, ...extent };
}

function* failures({ logs, leader, stale, committed, saved, old: damaged }: State) {
  const copies = logs.with(0, damaged);
  const lastKnownElr = [leader, ...IDS.filter((id) => id !== leader && id !== stale)];
  const assignment = { replicas: IDS, addingReplicas: [], removingReplicas: [] };
  const partition = { ...assignment, elr: [], lastKnownElr, leaderEpoch: 9 } as unknown as PartitionImage;
  for (const absent of [-1, ...IDS]) {
    // This replica has written a periodic checkpoint just before the crash.
    for (const current of [-1, ...IDS]) {
      const knowsOfLoss = !damaged.startsWith(current === 0 ? logs[0]! : saved);
      const replicas = copies.map((records, id): ComparedReplica => {
        if (id === absent) return { id: nodeId(id), copy: 'intact', broker: 'down', log: undefined };
        const watermark = id === current ? Math.min(commonPrefix(committed, logs[id]!).length, records.length) : 0;
        const copy = id === 0 && knowsOfLoss ? 'lost' : 'intact';
        return { id: nodeId(id), copy, broker: 'active', log: described(id, records, watermark) };
      });
      const elected = compareLogs({ partition, replicas, minIsr: 2, syncs: true })?.leader;
      // The accepted loss: a record's only intact copy is absent, and the damaged replica does not know of its loss.
      const present = copies.filter((_, id) => id !== absent).map((records) => commonPrefix(committed, records));
      const required = knowsOfLoss ? [committed] : present;
      const isRight = elected === undefined ? absent !== -1 : required.every((one) => copies[elected]!.startsWith(one));
      if (!isRight) yield { copies, committed, lastKnownElr, absent, current, knowsOfLoss, elected };
    }
  }
}

it('one short or old copy loses no committed record, whatever preceded the crash', () => {
  const empty = { logs: ['', '', ''], epoch: 0, stale: -1, committed: '', saved: '', old: '' };
  const waiting: State[] = IDS.map((leader) => ({ ...empty, leader }));
  const seen = new Set<string>();
  const found: unknown[] = [];
  while (waiting.length > 0 && found.length === 0) {
    const state = waiting.pop()!;
    // The first node to return from the crash leaves a full ISR, so two replicas are remembered. A state of an earlier
    // epoch recurs in the last one.
    if (state.stale !== -1 && state.epoch === LAST_EPOCH) found.push(...failures(state));
    for (const next of successors(state)) {
      const key = Object.values(next).join();
      if (!seen.has(key)) waiting.push(next);
      seen.add(key);
    }
  }
  expect(found).toEqual([]);
  expect(seen.size).toBeGreaterThan(10_000);
});
