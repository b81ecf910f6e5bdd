import { describe, expect, it } from '@jest/globals';
import type { DeadLetter } from '@trunkline/bus';
import { utf8 } from '@trunkline/kernel';
import { benchTable, percentile, throughput } from './bench/result.js';
import { completionScript, completionTree } from './completion/script.js';
import { formatTable } from './core/table.js';
import { formatDeadLetter, formatRedriveReport } from './dead/format.js';
import { parseCondition, satisfies } from './dead/where.js';
import { type BrokerProbe, brokerFindings, clockFinding, formatFindings, replicaFindings } from './doctor/findings.js';
import { formatGroup } from './groups/format.js';
import { createProgram } from './program.js';
import { splitKey } from './records/input.js';
import { formatRecord } from './records/format.js';
import { listedTopics } from './topics/format.js';

const DEAD_LETTERED_MS = 1_000_000;
const letter: DeadLetter = {
  offset: 3,
  key: utf8('ada'),
  value: utf8('{}'),
  headers: new Map(),
  origin: { channel: 'jobs', partition: 1, offset: 7 },
  error: { code: 'REJECTED', name: 'Reject', text: 'no\u001b[2J' },
  attempts: 1,
  firstFailedMs: 0,
  lastFailedMs: 0,
  diedAtMs: DEAD_LETTERED_MS,
  redrives: 0,
  isRedriven: false,
};

describe('dead letters', () => {
  it.each([
    ['code=REJECTED', true],
    ['code=TIMED_OUT', false],
    ['key=ada', true],
    ['key=a', false],
    ['older=1m', true],
    ['older=2m', false],
    ['newer=2m', true],
    ['newer=1m', false],
  ])('%s: %s', (text, matches) => {
    expect(satisfies(letter, [parseCondition(text)!], DEAD_LETTERED_MS + 90_000)).toBe(matches);
  });

  it('reject unknown conditions', () => {
    expect(['code', 'code=', 'age=1h', 'older=soon'].map(parseCondition)).toEqual(Array(4).fill(undefined));
  });

  it('are shown with their error and origin, and with control characters escaped', () => {
    expect(formatDeadLetter(letter)).toBe(
      '3  1970-01-01T00:16:40.000Z  REJECTED: no\\u001b[2J\n  from jobs 1/7, key ada, attempts: 1\n  {}',
    );
  });

  it('are reported separately when quarantined', () => {
    const report = { matched: 5, redriven: 4, quarantined: 1, isDryRun: false };
    expect(formatRedriveReport(report)).toBe('redriven: 4; quarantined after too many redrives: 1');
    expect(formatRedriveReport({ ...report, redriven: 0, isDryRun: true })).toContain('would redrive: 4');
  });
});

describe('doctor', () => {
  const broker = { nodeId: 1, host: 'kafka', port: 9092, rack: undefined, isFenced: false };
  const levels = (probes: readonly BrokerProbe[]): readonly string[] =>
    brokerFindings(probes).map(({ level }) => level);

  it('finds unreachable brokers and mixed versions', () => {
    expect(levels([{ broker, error: 'refused' }])).toEqual(['broken']);
    expect(levels([{ broker, apiVersions: 'a' }])).toEqual(['fine']);
    expect(
      levels([
        { broker, apiVersions: 'a' },
        { broker, apiVersions: 'a' },
      ]),
    ).toEqual(['fine', 'fine', 'fine']);
    expect(
      levels([
        { broker, apiVersions: 'a' },
        { broker, apiVersions: 'b' },
      ]),
    ).toEqual(['fine', 'fine', 'notice']);
  });

  it('compares clocks, or reports that it cannot', () => {
    expect(clockFinding(1_200, 1_000).level).toBe('fine');
    expect(clockFinding(61_000, 1_000).text).toContain('1m ahead of');
    expect(clockFinding(undefined, 1_000).text).toContain('not compared');
  });

  it('finds leaderless and under-replicated partitions', () => {
    const partition = { leaderEpoch: 0, replicas: [1, 2], offlineReplicas: [] };
    const more = { eligibleLeaderReplicas: undefined, lastKnownElr: undefined };
    const partitions = [
      { ...partition, ...more, partition: 0, leader: 1, isr: [1, 2] },
      { ...partition, ...more, partition: 1, leader: 1, isr: [1] },
      { ...partition, ...more, partition: 2, leader: undefined, isr: [] },
    ];
    const topic = { name: 't', topicId: undefined, isInternal: false, authorizedOperations: undefined, partitions };
    expect(formatFindings(replicaFindings([topic]))).toMatch(/BROKEN .*: t\/2\n.*→ .*\nnotice .*: t\/1\n.*→/);
  });
});

describe('listings', () => {
  it('count the messages of a topic, unless an offset is unknown', () => {
    const topic = { name: 't', topicId: undefined, isInternal: false, partitions: 2 };
    const startOffsets = new Map([
      ['t/0', 2],
      ['t/1', 0],
    ]);
    expect(
      listedTopics(
        [topic],
        startOffsets,
        new Map([
          ['t/0', 5],
          ['t/1', 1],
        ]),
      ),
    ).toMatchObject([{ messages: 4 }]);
    expect(listedTopics([topic], startOffsets, new Map([['t/0', 5]]))).toMatchObject([{ messages: undefined }]);
  });

  it('show the consumer of each partition', () => {
    const member = { memberId: 'm', clientId: 'c', host: 'h', partitions: ['t/0'] };
    const progress = { topic: 't', committed: 1, end: 3, lag: 2 };
    const partitions = [
      { ...progress, partition: 0 },
      { ...progress, partition: 1 },
    ];
    const text = formatGroup({ group: 'g', type: 'classic', state: 'Stable', members: [member], partitions });
    expect(text.split('\n').slice(-2)).toEqual([expect.stringMatching(/c at h$/), expect.stringMatching(/\?$/)]);
  });

  it('format a message on one line or indented', () => {
    const record = { topic: 't', partition: 0, offset: 1, time: 'now', key: null, value: '{"a":1}', headers: [] };
    expect(formatRecord(record, {})).toBe('0/1  now  -  {"a":1}');
    expect(formatRecord({ ...record, value: null }, {})).toContain('(tombstone)');
    expect(formatRecord(record, { pretty: true })).toBe('0/1  now  -\n{\n  "a": 1\n}');
  });

  it('report benchmark results', () => {
    const rate = throughput(1_000, 1_048_576, 500);
    expect(rate).toEqual({ messages: 1_000, tookMs: 500, perSecond: 2_000, mibPerSecond: 2_000 });
    expect([0.5, 0.99].map((fraction) => percentile([4, 1, 3, 2], fraction))).toEqual([2, 4]);
    const request = { count: 4, p50Ms: 2, p99Ms: 4 };
    expect(formatTable(benchTable({ produce: rate, consume: rate, request }))).toContain('p50 2 ms, p99 4 ms');
  });
});

describe('command input', () => {
  it('splits the key off at the first separator', () => {
    expect(splitKey('a:b:c', { keySeparator: ':' })).toEqual({ key: 'a', value: 'b:c' });
    expect(splitKey('a:b', { key: 'k' })).toEqual({ key: 'k', value: 'a:b' });
    expect(() => splitKey('abc', { keySeparator: ':' })).toThrow('has no key: abc');
  });

  it('completes every command in every shell', () => {
    const words = completionTree(createProgram());
    const names = words.commands.map(({ name }) => name);
    expect(names).toEqual(expect.arrayContaining(['dev', 'topics', 'dead', 'completion']));
    for (const shell of ['bash', 'zsh', 'fish'] as const) {
      const script = completionScript(shell, words);
      for (const name of names) expect(script).toContain(name);
    }
  });
});
