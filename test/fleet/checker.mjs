// Judges the events of a day. Their time, `at`, is in microseconds.
import { checkCalls } from './call-checker.mjs';
import { ACKNOWLEDGEMENT_US, describeRuns, isLogged, isSilentRepeat, runsOf } from './runs.mjs';

/** The default `deliveryTimeoutMs`, less a tolerance for timers. */
const DELIVERY_US = 29_900_000;
/** On Redis, the last attempt starts `requestTimeoutMs` earlier. */
const REDIS_DELIVERY_US = DELIVERY_US - 5_000_000;
/** A send that had waited longer than this when its server went down was stuck for another reason. */
const IN_FLIGHT_US = 5_000_000;

const groupsOf = (items, keyOf) => [...Map.groupBy(items, keyOf).values()];
const pairsOf = (items) => items.flatMap((later, index) => items.slice(0, index).map((earlier) => [earlier, later]));
const hasKey = ({ key }) => key !== undefined;

/**
 * Returns `counts`, and `problems`: a list of descriptions for each rule. A peer promises neither key order nor
 * warnings, so those are not checked with `isPeer`.
 */
export function check(events, options) {
  const callIds = new Set(events.filter(({ pattern }) => pattern === 'call').map(({ id }) => id));
  const items = checkItems(byType(events.filter(({ id }) => !callIds.has(id))), options);
  const all = byType(events);
  const calls = callIds.size === 0 ? {} : checkCalls(all, options);
  const cutOff = runsOnClosedPool(all).map((run) => describeRuns([run]));
  return {
    counts: { ...items.counts, ...calls.counts, 'runs on a closed pool': cutOff.length },
    problems: { ...items.problems, ...calls.problems, 'runs on a closed pool': cutOff },
  };
}

function byType(events) {
  const groups = Map.groupBy(events, ({ type }) => type);
  return (type) => groups.get(type) ?? [];
}

/** No run that meets a shutdown is longer than the 25 s for which Nest's hooks wait. */
function runsOnClosedPool(all) {
  const closedAt = new Map(all('pool-closed').map(({ source, at }) => [source, at]));
  return runsOf(all).filter(({ source, endedAt }) => endedAt > closedAt.get(source));
}

/** Judges jobs, events and schedules. `all` returns the events of a type. */
function checkItems(all, { hasKills, isPeer = false, lacksJobStore = false, startsSlowly = false }) {
  const runs = runsOf(all);
  const runsByItem = groupsOf(runs, ({ id }) => id);
  const repeats = runsByItem.flatMap((ofItem) => ofItem.slice(1).map((run, index) => [ofItem[index], run]));
  const doubled = doubledByKill(all);
  const firstRuns = new Set(runsByItem.map(([first]) => first));
  const judgedRepeats = repeats.filter(([earlier]) => !(doubled.has(earlier.id) && firstRuns.has(earlier)));
  const successes = runs.filter(({ outcome }) => outcome === 'succeeded');
  const successesById = Map.groupBy(successes, ({ id }) => id);
  const twice = [...successesById.values()].filter(({ length }) => length > 1);
  const warnings = all('warning');
  const isSilent = ([, run]) => isSilentRepeat(warnings, run);
  const owed = new Set([...all('sent'), ...runs.filter(({ pattern }) => pattern !== 'schedule')].map(({ id }) => id));
  const priorities = new Map(all('send').map(({ id, priority }) => [id, priority]));
  const mustWait = ([earlier, later]) => !lacksJobStore || priorities.get(earlier.id) === priorities.get(later.id);
  const problems = {
    errors: [...all('error').map(({ text }) => text), ...unexpectedExits(all)],
    'rejected sends': all('rejected')
      .filter((rejection) => !(startsSlowly && waitedThroughOutage(all, rejection)))
      .map(({ id, text }) => `${id}: ${text}`),
    lost: [...owed].filter((id) => !successesById.has(id)),
    failed: all('failed').flatMap(({ workload, count }) => Array(count).fill(`an item of ${workload}`)),
    'unexplained repeats': judgedRepeats.filter((pair) => !isExplained(pair, warnings)).map(describeRuns),
    'overlapping runs': runsByItem
      .filter(([first]) => hasKey(first) || !doubled.has(first.id))
      .flatMap(overlaps)
      .map(describeRuns),
    ...(!hasKills && { 'succeeded twice': twice.map(describeRuns) }),
    ...(!isPeer && {
      'silent repeats': judgedRepeats.filter(isSilent).map(describeRuns),
      'overlapping keys': overlappingKeys(runs).filter(mustWait).map(describeRuns),
      'redrives in the topic': all('copy').map(({ id }) => id),
      'out of order': outOfOrder(all, successesById).map(describeRuns),
    }),
  };
  const counts = {
    items: new Set([...owed, ...runs.map(({ id }) => id)]).size,
    ...(all('dead-letter').length > 0 && { redriven: new Set(all('dead-letter').map(({ id }) => id)).size }),
    repeats: repeats.length,
    ...(lacksJobStore && { 'overlapping priorities': overlappingKeys(runs).filter((pair) => !mustWait(pair)).length }),
    'succeeded twice': twice.length,
    ...Object.fromEntries(Object.entries(problems).map(([rule, { length }]) => [rule, length])),
  };
  return { counts, problems };
}

/** Whether a send began in an outage of its own server or was in flight at its start, and got its whole delivery timeout. */
function waitedThroughOutage(all, { id, at }) {
  const { at: sentAt, pattern } = all('send').find((send) => send.id === id);
  const hasOnlyTopics = ({ hasCalls }) => hasCalls === false;
  const isOnRedis = pattern !== 'topic' && all('down').some(hasOnlyTopics);
  const isOwnServer = (down) => !all('down').some(hasOnlyTopics) || hasOnlyTopics(down) !== isOnRedis;
  const endOf = (down) => all('up').find((up) => up.at >= down.at)?.at ?? Infinity;
  const metOutage = all('down').some(
    (down) => isOwnServer(down) && down.at - IN_FLIGHT_US <= sentAt && sentAt < endOf(down),
  );
  return metOutage && at - sentAt >= (isOnRedis ? REDIS_DELIVERY_US : DELIVERY_US);
}

/** The items whose process may have been killed between their dead letter and its acknowledgement, so that both return. */
function doubledByKill(all) {
  const kills = all('signal').filter(({ signal }) => signal === 'SIGKILL');
  const isCutOff = ({ source, at }) =>
    kills.some((kill) => kill.instance === source && kill.at <= at + ACKNOWLEDGEMENT_US);
  return new Set(
    all('dead-letter')
      .filter(isCutOff)
      .map(({ id }) => id),
  );
}

/** A graceful exit does not explain the repeat of a success, because the process had the time to acknowledge it. */
function isExplained([earlier, repeat], warnings) {
  const { outcome, endedAt, killedAt } = earlier;
  if (outcome === 'succeeded') return killedAt <= Math.min(endedAt + ACKNOWLEDGEMENT_US, repeat.at);
  if (endedAt > repeat.at) return false;
  const sinceStart = warnings.filter(({ at }) => at >= earlier.at);
  return outcome === 'unfinished' || isLogged(sinceStart, earlier, /abort/);
}

function overlaps(runs) {
  return pairsOf(runs).filter(([earlier, later]) => later.at < earlier.endedAt);
}

function overlappingKeys(runs) {
  return groupsOf(runs.filter(hasKey), ({ workload, key }) => `${workload} ${key}`)
    .flatMap(overlaps)
    .filter(([earlier, later]) => earlier.id !== later.id);
}

/** The items of one key and priority must first succeed in the order of their sends. A rejected send or a redrive has no order. */
function outOfOrder(all, successesById) {
  const acknowledged = new Set(all('sent').map(({ id }) => id));
  for (const { id } of all('dead-letter')) acknowledged.delete(id);
  const sends = all('send').filter((send) => hasKey(send) && acknowledged.has(send.id) && successesById.has(send.id));
  return groupsOf(sends, ({ workload, key, priority }) => `${workload} ${key} ${priority}`).flatMap((ofKey) => {
    const runs = ofKey.map(({ id }) => successesById.get(id)[0]);
    return runs.slice(1).flatMap((run, index) => (run.at < runs[index].at ? [[run, runs[index]]] : []));
  });
}

/** Nest ends a graceful shutdown by raising the signal again, so every process must exit with a signal that it was sent. */
function unexpectedExits(all) {
  const signals = all('signal');
  return all('exit')
    .filter(({ instance, status }) => !signals.some((sent) => sent.instance === instance && sent.signal === status))
    .map(({ instance, status }) => `${instance} exited with ${status}`);
}
