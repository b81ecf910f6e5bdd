import { expect, it } from '@jest/globals';
import { check } from './checker.mjs';

const event = (seconds, type, fields) => ({ at: seconds * 1e6, type, ...fields });
const send = (fields) => event(10, 'send', { id: 'a', pattern: 'call', service: 'shop', ...fields });
const failed = (code, fields) => [send(fields), event(18, 'rejected', { id: 'a', code, text: code })];
const answered = (fields) => [send(fields), event(17, 'sent', { id: 'a' })];
const signal = (seconds, instance, name) => event(seconds, 'signal', { instance, signal: name });
const stopped = (instance, from, to) => [signal(from, instance, 'SIGSTOP'), signal(to, instance, 'SIGCONT')];
const killed = (instance, at) => [signal(at, instance, 'SIGKILL'), event(at, 'exit', { instance, status: 'SIGKILL' })];
const down = (from, to, fields) => [event(from, 'down', fields), event(to, 'up')];

function run(source, from, to, fields) {
  const common = { source, id: 'a', run: `${source}/${from}`, ...fields };
  return [
    event(from, 'start', { pattern: 'call', messageId: 'm', ...common }),
    to === undefined ? [] : event(to, 'end', common),
  ];
}

const repeat = (source, from, to) => [
  event(from, 'warning', { source, text: 'respond quote: running a message again (messageId=m)' }),
  run(source, from, to),
];
const blocked = (blocksMs) => run('shop-1', 9, 9 + blocksMs / 1e3, { id: 'b', blocksMs });
const checked = (events) =>
  check(
    events.flat(Infinity).toSorted((a, b) => a.at - b.at),
    { hasKills: true },
  );
const brokenRules = (events) =>
  Object.entries(checked(events).problems).flatMap(([rule, found]) => found.map(() => rule));
const jobSentAt = (at) => [
  event(10, 'send', { id: 'job' }),
  event(at, 'sent', { id: 'job' }),
  run('shop-1', 20, 21, { id: 'job', pattern: 'queue' }),
];
const ONCE = { redeliver: false };
const ONLY = { isOnlyNode: true };

it.each([
  ['a timeout while an instance is stopped', [failed('TIMED_OUT'), stopped('shop-1', 9, 23)]],
  ['a responder that was lost just before', [failed('RESPONDER_LOST', ONCE), killed('shop-1', 9)]],
  ['a timeout in a failover that delays jobs too', [failed('TIMED_OUT'), down(9, 13), jobSentAt(15)]],
  ['a timeout while an instance is blocked', [failed('TIMED_OUT'), blocked(14_000)]],
  ['an error while the only server is down', [failed('ENGINE_UNAVAILABLE'), down(1, 13, ONLY)]],
  ['a lost responder without redelivery', [failed('RESPONDER_LOST', ONCE), run('shop-1', 10), killed('shop-1', 11)]],
  [
    'a repeat after its responder was killed',
    [answered(), run('shop-1', 10), killed('shop-1', 11), repeat('shop-2', 12, 13)],
  ],
  [
    'a repeat after a broker was killed',
    [answered(), run('shop-1', 10, 11), down(11, 15, { isKill: true }), repeat('shop-2', 12, 13)],
  ],
  ['a repeat while a broker stalls', [answered(), run('shop-1', 10, 11), jobSentAt(15), repeat('shop-2', 12, 13)]],
])('accepts %s', (_, events) => {
  expect(brokenRules(events)).toEqual([]);
});

it.each([
  ['nothing', [failed('TIMED_OUT')]],
  ['a kill', [failed('TIMED_OUT'), killed('shop-1', 11)]],
  ['a kill, with redelivery', [failed('RESPONDER_LOST'), killed('shop-1', 11)]],
  ['an earlier kill, without redelivery', [failed('RESPONDER_LOST', ONCE), killed('shop-1', 5)]],
  ['the outage of one of three brokers', [failed('TIMED_OUT'), down(9, 13), jobSentAt(11)]],
  ['a slow send without an outage', [failed('TIMED_OUT'), jobSentAt(15)]],
  ['an earlier outage', [failed('TIMED_OUT'), down(1, 6, ONLY)]],
  ['a short block', [failed('TIMED_OUT'), blocked(2_000)]],
  ['an earlier stop', [failed('TIMED_OUT'), stopped('shop-1', 1, 9)]],
  ['a stop in another service', [failed('TIMED_OUT'), stopped('documents-3', 9, 23)]],
  [
    'a stop, if another instance had the request',
    [failed('TIMED_OUT'), stopped('shop-1', 9, 23), run('shop-2', 10, 11)],
  ],
  ['a stop, if it was refused', [failed('NO_RESPONDER'), stopped('shop-1', 9, 23)]],
])('does not explain a failed call by %s', (_, events) => {
  expect(brokenRules(events)).toEqual(['unexplained failed calls']);
});

it.each([
  ['nothing', [answered(), run('shop-1', 10, 11)]],
  ['a stop', [answered(), run('shop-1', 10, 24), stopped('shop-1', 10.5, 23)]],
  ['a graceful restart of a broker', [answered(), run('shop-1', 10, 11), down(11, 15)]],
  ['a graceful restart of the only server', [answered(), run('shop-1', 10, 11), down(11, 15, ONLY), jobSentAt(15)]],
  ['a kill, without redelivery', [answered(ONCE), run('shop-1', 10), killed('shop-1', 11)]],
  ['two kills', [answered(), run('shop-1', 10), killed('shop-1', 11), run('shop-3', 12), killed('shop-3', 13)]],
])('does not explain a repeated call by %s', (_, events) => {
  expect(brokenRules([events, repeat('shop-2', 15, 16)])).toEqual(['unexplained repeated calls']);
});

it('reports a call that repeats without a warning', () => {
  const events = [answered(), run('shop-1', 10), killed('shop-1', 11), run('shop-2', 12, 13)];
  expect(brokenRules(events)).toEqual(['silent repeated calls']);
});

it.each(['NO_RESPONDER', 'OVERLOADED'])('counts a request that runs after %s, even in an outage', (code) => {
  const events = [failed(code), down(9, 21, ONLY), run('shop-1', 22, 23)];
  expect(brokenRules(events)).toEqual(['refused but run']);
  expect(checked(events).counts).toMatchObject({ items: 0, calls: 1, 'failed calls': 1, 'repeated calls': 0 });
});

it.each([
  ['a recent stall without a router', stopped('shop-1', 1, 5), true, 0],
  ['a recent stall with a router', stopped('shop-1', 1, 5), false, 1],
  ["another service's stall", stopped('documents-1', 1, 15), true, 1],
  ['an outage of the topics alone', down(9, 20, { isOnlyNode: true, hasCalls: false }), false, 1],
])('judges a timeout after %s', (_, events, lacksRouter, count) => {
  expect(check([...events, ...failed('TIMED_OUT')], { lacksRouter }).counts['unexplained failed calls']).toBe(count);
});

it('accepts the timeout of a redelivered call only if its second responder is the one that freezes', () => {
  const events = [failed('TIMED_OUT'), run('shop-1', 10), killed('shop-1', 11), repeat('shop-2', 12, 31)];
  expect(brokenRules([events, stopped('shop-2', 13, 30)])).toEqual([]);
  expect(brokenRules([events, stopped('shop-3', 13, 30)])).toEqual(['unexplained failed calls']);
});
