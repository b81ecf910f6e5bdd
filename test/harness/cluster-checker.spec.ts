import { describe, expect, it } from '@jest/globals';
import { findAnomalies } from '../e2e/cluster/checker.js';
import { type KeyedWrite, findCompactionAnomalies, removedWrites } from '../e2e/cluster/compaction-history.js';
import { History, type Outcome, type Seen } from '../e2e/cluster/history.js';
import { type Transaction, findTransactionAnomalies } from '../e2e/cluster/transaction-history.js';

/** A history of one partition: the sends of one process, and what the final reader saw. */
function historyOf(
  sends: readonly (readonly [Outcome, number])[],
  end: readonly (readonly [number, number])[],
): History {
  const history = new History();
  for (const [outcome, offset] of sends) Object.assign(history.send(0, 0), { outcome, offset });
  history.reading('end', 0, 'assign').seen.push(...seenOf(end));
  return history;
}

const seenOf = (pairs: readonly (readonly [number, number])[]): Seen[] =>
  pairs.map(([offset, value]) => ({ offset, value }));

const kindsOf = (history: History): string[] => findAnomalies(history, new Set(['end'])).map(({ kind }) => kind);

describe('the history checker', () => {
  it('accepts a log that has every acknowledged record once and in order', () => {
    const history = historyOf(
      [
        ['acknowledged', 0],
        ['acknowledged', 1],
        ['unknown', -1],
        ['failed', -1],
        ['acknowledged', 5],
      ],
      [
        [0, 0],
        [1, 1],
        [3, 2],
        [5, 4],
      ],
    );
    expect(findAnomalies(history, new Set(['end']))).toEqual([]);
  });

  it('accepts an unread send whose outcome is unknown', () => {
    expect(kindsOf(historyOf([['unknown', -1]], []))).toEqual([]);
  });

  it('finds an acknowledged record that is missing although later ones exist', () => {
    const history = historyOf(
      [
        ['acknowledged', 0],
        ['acknowledged', 1],
      ],
      [[1, 1]],
    );
    expect(findAnomalies(history, new Set(['end']))).toEqual([
      {
        kind: 'lost-write',
        partition: 0,
        text: 'value 0 of process 0 was acknowledged at offset 0, but is missing from the final read',
      },
    ]);
  });

  it('finds acknowledged records beyond the highest offset read', () => {
    const history = historyOf(
      [
        ['acknowledged', 0],
        ['acknowledged', 1],
      ],
      [[0, 0]],
    );
    expect(kindsOf(history)).toEqual(['unseen']);
  });

  it('finds a record that was read once and then disappeared', () => {
    const history = historyOf(
      [
        ['unknown', -1],
        ['acknowledged', 1],
      ],
      [[1, 1]],
    );
    history.reading('early', 0, 'subscribe').seen.push({ offset: 0, value: 0 });
    expect(kindsOf(history)).toEqual(['lost-write']);
  });

  it('finds a value at two offsets, from reads or from acknowledgements', () => {
    expect(kindsOf(historyOf([['acknowledged', 0]], [[0, 0], [1, 0]]))).toEqual(['duplicate']); // prettier-ignore
    expect(kindsOf(historyOf([['acknowledged', 0]], [[1, 0]]))).toEqual(['duplicate']);
  });

  it('finds two values at one offset', () => {
    const history = historyOf([['acknowledged', 0], ['acknowledged', 0]], [[0, 0]]); // prettier-ignore
    expect(kindsOf(history)).toEqual(expect.arrayContaining(['inconsistent-offsets']));
  });

  it('finds a read of a rejected record, and of a record that was never sent', () => {
    expect(kindsOf(historyOf([['failed', -1]], [[0, 0]]))).toEqual(['aborted-read']);
    expect(kindsOf(historyOf([], [[0, 7]]))).toEqual(['invented']);
  });

  it('finds a process whose later record got the lower offset', () => {
    const history = historyOf([['acknowledged', 1], ['acknowledged', 0]], [[0, 1], [1, 0]]); // prettier-ignore
    expect(kindsOf(history)).toEqual(['nonmonotonic-send']);
  });

  it('allows the sends of two processes to interleave', () => {
    const history = historyOf([['acknowledged', 1]], [[0, 1], [1, 0]]); // prettier-ignore
    Object.assign(history.send(1, 0), { outcome: 'acknowledged', offset: 0 });
    expect(kindsOf(history)).toEqual([]);
  });

  it('finds a consumer that skips a record or goes back, unless a group assigns its partitions', () => {
    const sends = [0, 1, 2].map((offset) => ['acknowledged', offset] as const);
    const complete = [0, 1, 2].map((offset) => [offset, offset] as const);
    const jumps = seenOf([[0, 0], [2, 2], [1, 1]]); // prettier-ignore
    const assigned = historyOf(sends, complete);
    assigned.reading('early', 0, 'assign').seen.push(...jumps);
    expect(kindsOf(assigned)).toEqual(['poll-skip', 'nonmonotonic-poll']);
    const subscribed = historyOf(sends, complete);
    subscribed.reading('early', 0, 'subscribe').seen.push(...jumps);
    expect(kindsOf(subscribed)).toEqual([]);
  });

  it('allows offset gaps, such as those of transaction markers', () => {
    const history = historyOf([['acknowledged', 0], ['acknowledged', 2]], [[0, 0], [2, 1]]); // prettier-ignore
    expect(kindsOf(history)).toEqual([]);
  });

  it('checks each partition separately', () => {
    const history = historyOf([['acknowledged', 0]], [[0, 0]]);
    Object.assign(history.send(0, 1), { outcome: 'acknowledged', offset: 0 });
    expect(findAnomalies(history, new Set(['end']))).toMatchObject([{ kind: 'unseen', partition: 1 }]);
  });
});

describe('the transaction checker', () => {
  const transactions: Transaction[] = [
    { source: 0, inputs: [0, 1], outcome: 'committed' },
    { source: 0, inputs: [2], outcome: 'aborted' },
    { source: 0, inputs: [2], outcome: 'unknown' },
    { source: 0, inputs: [2], outcome: 'unknown' },
    { source: 0, inputs: [3], outcome: 'unknown' },
  ];
  /** Each text lists one reader's outputs as `transaction/input`. */
  const kindsOf = (texts: string[], committed: number, lastStableOffset = 9): string[] => {
    const readings = texts.map((text, index) => ({
      reader: `reader ${index}`,
      outputs: [...text.matchAll(/(\d)\/(\d)/g)].map(([, id, input]) => ({
        transaction: Number(id),
        input: Number(input),
      })),
      marks: { lastStableOffset: index === 0 ? 9 : lastStableOffset, highWatermark: 9 },
    }));
    return findTransactionAnomalies({ transactions, readings, committedOffsets: [committed] }).map(({ kind }) => kind);
  };

  it.each<[string, string[], number, string[]]>([
    ['an unknown commit that failed', ['0/0 0/1', '0/0 0/1'], 2, []],
    ['an unknown commit that succeeded', ['0/0 0/1 2/2', '0/0 0/1 2/2'], 3, []],
    ['an aborted output', ['0/0 0/1', '0/0 0/1 1/2'], 2, ['aborted-read']],
    ['an output of no transaction', ['0/0 0/1 7/2'], 2, ['invented']],
    ['a commit that no reader saw', ['', ''], 0, ['lost-commit']],
    ['half a transaction', ['0/0'], 2, ['partial-transaction']],
    ['a transaction in one destination only', ['0/0 0/1 2/2', '0/0 0/1'], 3, ['partial-transaction']],
    ['an input that was committed twice', ['0/0 0/1 2/2 3/2'], 3, ['duplicate']],
    ['an output that was stored twice', ['0/0 0/1 0/1'], 2, ['duplicate']],
    ['offsets without outputs', ['0/0 0/1'], 3, ['torn-offsets']],
    ['outputs without offsets', ['0/0 0/1 2/2'], 2, ['torn-offsets']],
    ['a skipped input', ['0/0 0/1 4/3'], 4, ['torn-offsets']],
  ])('classifies %s', (_name, texts, committed, kinds) => {
    expect(kindsOf(texts, committed)).toEqual(kinds);
  });

  it('reports a stuck last stable offset, and not the outputs that it hides', () => {
    expect(kindsOf(['0/0 0/1', ''], 2, 0)).toEqual(['stuck-lso']);
  });
});

describe('the compaction checker', () => {
  /** Parses records such as `a=1@0`. A tombstone has no value, and an unacknowledged write has no offset. */
  const parse = (text: string): KeyedWrite[] =>
    [...text.matchAll(/(\w)=(\d?)(?:@(\d))?/g)].map(([, key, value, offset]) => {
      return {
        key: key!,
        value: value === '' ? null : value!,
        offset: offset === undefined ? undefined : Number(offset),
      };
    });
  const historyOf = (writes: string, ...replicas: string[]) => ({
    writes: parse(writes),
    replicas: replicas.map((text, index) => ({
      name: `node ${index}`,
      records: parse(text).map((record) => ({ ...record, offset: record.offset! })),
    })),
  });

  it.each<[string, string, string[], string[]]>([
    ['replicas at different stages of cleaning', 'a=1@0 a=2@1', ['a=1@0 a=2@1', 'a=2@1'], []],
    ['a kept and an expired tombstone', 'a=1@0 a=@1', ['a=@1', ''], []],
    ['an unacknowledged write, stored or not', 'a=1@0 a=2', ['a=1@0', 'a=2@1'], []],
    ['an unacknowledged tombstone that has expired', 'a=1@0 a=', [''], []],
    ['a key that one replica lacks', 'a=1@0 b=2@1', ['a=1@0 b=2@1', 'b=2@1'], ['lost-latest']],
    ['an older value', 'a=1@0 a=2@1', ['a=1@0'], ['lost-latest']],
    ['a lost value after a tombstone', 'a=@0 a=2@1', ['a=@0', ''], ['lost-latest', 'lost-latest']],
    ['a value that outlived its tombstone', 'a=1@0 a=@1', ['a=1@0'], ['resurrected']],
    ['a value at another offset', 'a=1@0 a=2@1', ['a=1@1'], ['invented']],
  ])('classifies %s', (_name, writes, replicas, kinds) => {
    expect(findCompactionAnomalies(historyOf(writes, ...replicas)).map(({ kind }) => kind)).toEqual(kinds);
  });

  it('counts a write as removed only if no replica has it', () => {
    expect(removedWrites(historyOf('a=1@0 a=2@1 a=3@2 a=4', 'a=2@1 a=3@2', 'a=3@2'))).toBe(1);
  });
});
