import { expect, it } from '@jest/globals';
import { check } from './checker.mjs';

const event = (seconds, type, fields) => ({ at: seconds * 1e6, type, ...fields });
const sent = (id, fields) => [event(0, 'send', { id, workload: 'mail', ...fields }), event(0, 'sent', { id })];
const warning = (seconds, source, text, id = 'a') =>
  event(seconds, 'warning', { source, text: `work mail: ${text} (queue=mail, messageId=m-${id}, reason=any)` });
const exit = (seconds, instance, signal) => [
  event(seconds, 'signal', { instance, signal }),
  event(seconds + 0.01, 'exit', { instance, status: signal }),
];

/** A run in the process `source`. Without `to`, it never ends. */
function run(source, from, to, { id = 'a', ending = 'end', ...fields } = {}) {
  const common = { source, id, run: `${source}/${from}` };
  const start = event(from, 'start', {
    ...common,
    workload: 'mail',
    pattern: 'queue',
    messageId: `m-${id}`,
    ...fields,
  });
  return to === undefined ? [start] : [start, event(to, ending, common)];
}

const repeat = (source, from, to) => [warning(from, source, 'running a job again'), run(source, from, to)];
const aborted = run('p', 1, 2, { ending: 'abort' });
const ABORT = 'a run was aborted';
const UNEXPLAINED = 'unexplained repeats';

const checked = (events, options) =>
  check(
    events.flat(Infinity).toSorted((a, b) => a.at - b.at),
    { hasKills: true, ...options },
  );
const brokenRules = (events, options) =>
  Object.entries(checked(events, options).problems).flatMap(([rule, found]) => found.map(() => rule));

const deadLetter = event(1, 'dead-letter', { source: 'p', id: 'a' });

it.each([
  ['runs after a later item of its key', [sent('b', { key: 'k' }), run('q', 2, 3, { id: 'b' }), run('q', 4, 5)], []],
  ['never runs', [], ['lost']],
  ['is written to its topic', [run('q', 4, 5), event(9, 'copy', { id: 'a' })], ['redrives in the topic']],
  ['runs twice', [exit(3, 'p', 'SIGKILL'), run('q', 4, 5), repeat('q', 6, 7)], [UNEXPLAINED]],
  [
    'runs twice after a kill just after its dead letter',
    [exit(1.5, 'p', 'SIGKILL'), run('q', 4, 5), run('q', 6, 7)],
    [],
  ],
])('judges a redriven item that %s', (_, events, rules) => {
  expect(brokenRules([sent('a', { key: 'k' }), deadLetter, events])).toEqual(rules);
});

it.each([
  ['a kill during the run', [run('p', 1), exit(2, 'p', 'SIGKILL')]],
  ['a graceful exit during the run', [run('p', 1), exit(2, 'p', 'SIGTERM')]],
  ['a kill just after the run', [run('p', 1, 2), exit(2.9, 'p', 'SIGKILL')]],
  ['a logged abort that the handler read', [aborted, warning(2, 'p', ABORT)]],
])('explains a repeat by %s', (_, events) => {
  expect(brokenRules([sent('a'), events, repeat('q', 10, 11)])).toEqual([]);
});

it.each([
  ['nothing', [run('p', 1, 2)]],
  ['the kill of another process', [run('p', 1, 2), exit(2, 'r', 'SIGKILL')]],
  ['a kill long after the run', [run('p', 1, 2), exit(3.1, 'p', 'SIGKILL')]],
  ['a kill after the repeat has started', [run('p', 1, 9.9), exit(10.1, 'p', 'SIGKILL')]],
  ['a graceful exit just after the run', [run('p', 1, 2), exit(2.1, 'p', 'SIGTERM')]],
  ['a pause', [run('p', 1, 2), event(1.5, 'signal', { instance: 'p', signal: 'SIGSTOP' })]],
  ['an abort that the handler did not read', [run('p', 1, 2), warning(2, 'p', ABORT)]],
  ['an abort that was not logged', [aborted, warning(2, 'p', 'the engine is slow')]],
  ['an abort that another process logged', [aborted, warning(2, 'q', ABORT)]],
  ['the abort of another message', [aborted, warning(2, 'p', ABORT, 'ab')]],
  ['an abort before the run', [aborted, warning(0.5, 'p', ABORT)]],
])('does not explain a repeat by %s', (_, events) => {
  expect(brokenRules([sent('a'), events, repeat('q', 10, 11)])).toEqual([UNEXPLAINED]);
});

it('explains only one repeat by one kill', () => {
  const { counts, problems } = checked([run('p', 1), exit(2, 'p', 'SIGKILL'), repeat('q', 3, 4), repeat('r', 5, 6)]);
  expect(problems[UNEXPLAINED]).toEqual(['a in q/3 (succeeded), then a in r/5 (succeeded)']);
  expect(counts).toMatchObject({ items: 1, repeats: 2, 'succeeded twice': 1, [UNEXPLAINED]: 1 });
});

it('reports a repeat that starts before the earlier run has ended', () => {
  expect(brokenRules([run('p', 1), repeat('q', 2, 3), exit(4, 'p', 'SIGKILL')])).toEqual([
    UNEXPLAINED,
    'overlapping runs',
  ]);
});

it('reports a second success in a day without kills', () => {
  expect(brokenRules([run('p', 1, 2), repeat('q', 3, 4)], { hasKills: false })).toEqual([
    UNEXPLAINED,
    'succeeded twice',
  ]);
});

it.each(['queue', 'topic', 'call'])('reports a run of a %s that outlasts the pool of its process', (pattern) => {
  const closed = (at, source) => brokenRules([run('p', 1, 3, { pattern }), event(at, 'pool-closed', { source })]);
  expect(closed(2, 'p')).toEqual(['runs on a closed pool']);
  expect([...closed(4, 'p'), ...closed(2, 'q')]).toEqual([]);
});

it.each(['queue', 'topic'])('reports a repeat in a %s without a warning, except on a peer', (pattern) => {
  const events = [run('p', 1), exit(2, 'p', 'SIGKILL'), run('q', 3, 4, { pattern })];
  expect(brokenRules(events)).toEqual(['silent repeats']);
  expect(brokenRules(events, { isPeer: true })).toEqual([]);
});

it('reports the items that never succeeded', () => {
  const events = [['a', 'b', 'c'].map((id) => sent(id)), aborted, run('p', 3, 4, { id: 'c' })];
  expect(checked(events).problems.lost).toEqual(['a', 'b']);
});

it('reports concurrent runs of one key in one workload', () => {
  const beside = (fields) => brokenRules([run('p', 1, 3, { key: 'k' }), run('q', 2, 4, { id: 'b', ...fields })]);
  expect(beside({ key: 'k' })).toEqual(['overlapping keys']);
  expect(beside({ key: 'other' })).toEqual([]);
  expect(beside({ key: 'k', workload: 'other' })).toEqual([]);
});

it('reports an item that overtakes one of the same key and priority', () => {
  const runs = [run('p', 1, 2, { id: 'b' }), run('p', 3, 4)];
  const overtaking = (fields) => brokenRules([sent('a', { key: 'k', priority: 2 }), sent('b', fields), runs]);
  expect(overtaking({ key: 'k', priority: 2 })).toEqual(['out of order']);
  expect(overtaking({ key: 'k', priority: 1 })).toEqual([]);
  expect(overtaking({ key: 'other', priority: 2 })).toEqual([]);
});

it.each([
  ['errors', event(1, 'error', { text: 'timed out' })],
  ['errors', event(1, 'exit', { instance: 'p', status: 1 })],
  ['rejected sends', event(1, 'rejected', { id: 'a', text: 'unavailable' })],
  ['failed', event(1, 'failed', { workload: 'mail', count: 1 })],
])('reports under "%s" the event %j', (rule, one) => {
  expect(brokenRules([one])).toEqual([rule]);
});

it.each([
  [true, 2, 0],
  [true, 1, 1],
  [false, 2, 1],
])('with lacksJobStore: %s, judges the overlap of priorities 1 and %i', (lacksJobStore, priority, count) => {
  const sends = [...sent('a', { key: 'k', priority: 1 }), ...sent('b', { key: 'k', priority })];
  const runs = [...run('p', 1, 3, { key: 'k' }), ...run('q', 2, 4, { id: 'b', key: 'k' })];
  expect(check([...sends, ...runs], { lacksJobStore }).counts['overlapping keys']).toBe(count);
});

it.each([
  [-28, 2, 1],
  [0, 30, 0],
  [2, 32, 0],
  [2, 27, 1],
  [20, 32, 1],
  [41, 71, 1],
])('with startsSlowly, judges a send at %i s that is rejected at %i s', (from, to, count) => {
  const events = [
    event(1, 'down'),
    event(40, 'up'),
    event(from, 'send', { id: 'a' }),
    event(to, 'rejected', { id: 'a' }),
  ];
  expect(check(events, { startsSlowly: true }).counts['rejected sends']).toBe(count);
});

it.each([
  ['topic', 'Kafka', 2, 0],
  ['topic', 'Redis', 102, 1],
  ['queue', 'Kafka', 2, 1],
  ['queue', 'Redis', 102, 0],
])('on two servers, judges a send to a %s that is rejected while %s is down', (pattern, _, from, count) => {
  const outages = [event(1, 'down', { hasCalls: false }), event(40, 'up'), event(101, 'down'), event(140, 'up')];
  const send = [event(from, 'send', { id: 'a', pattern }), event(from + 30, 'rejected', { id: 'a' })];
  expect(check([...outages, ...send], { startsSlowly: true }).counts['rejected sends']).toBe(count);
});
