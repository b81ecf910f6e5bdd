// Judges the calls of a day. README.md has the rules. Times are in microseconds.
import { ACKNOWLEDGEMENT_US, describeRuns, isSilentRepeat, runsOf } from './runs.mjs';

const NOT_RUN = new Set(['NO_RESPONDER', 'OVERLOADED']);
const UNANSWERED = new Set(['TIMED_OUT', 'RESPONDER_LOST']);
/** The time for clients to reconnect after their server is back, and for a router to notice an exit. */
const NOTICE_US = 3_000_000;
/** A request that started this soon after its send was not held by a frozen instance before. */
const PROMPT_US = 1_000_000;
/** A shorter block is an ordinary handler, and explains no timeout. */
const FROZEN_MS = 5_000;
/** A failover that delays jobs and events this long, as on a starved machine, leaves a call too little of its timeout. */
const SLOW_SEND_US = 3_000_000;
/** Without a router: the session of a responder, after which its partitions move. */
const SESSION_US = 10_000_000;

const serviceOf = (instance) => instance.replace(/-\d+$/, '');
const untilNoticed = (period) => ({ ...period, to: period.to + NOTICE_US });
const overlap = (one, other) => one.from <= other.to && other.from <= one.to;

/** Returns `counts` and `problems`. `all` returns the events of a type. */
export function checkCalls(all, { isPeer, lacksRouter = false }) {
  const runs = runsOf(all);
  const calls = callsOf(all, runs);
  const periods = periodsOf(all, runs);
  const failed = calls.filter(({ failure }) => failure !== undefined);
  const repeated = calls.filter((call) => call.runs.length > 1);
  const describeFailure = ({ id, failure }) => `${id}: ${failure.text}`;
  const isJudged = (call) => !(lacksRouter && metSilentOwner(call, periods));
  const problems = {
    'unexplained failed calls': failed
      .filter((call) => isJudged(call) && !isFailureExplained(call, periods))
      .map(describeFailure),
    'unexplained repeated calls': repeated
      .filter((call) => isJudged(call) && !isRepeatExplained(call, periods))
      .map((call) => describeRuns(call.runs)),
    'refused but run': failed
      .filter((call) => NOT_RUN.has(call.failure.code) && call.runs.length > 0)
      .map(describeFailure),
    ...(!isPeer &&
      !lacksRouter && {
        'silent repeated calls': repeated
          .filter((call) => isSilentRepeat(all('warning'), call.runs.at(-1)))
          .map((call) => describeRuns(call.runs)),
      }),
  };
  const counts = {
    calls: calls.length,
    'failed calls': failed.length,
    'repeated calls': repeated.length,
    ...Object.fromEntries(Object.entries(problems).map(([rule, { length }]) => [rule, length])),
  };
  return { counts, problems };
}

/** Each call with its runs. One that failed was pending `from` its send `to` its failure. */
function callsOf(all, runs) {
  const runsById = Map.groupBy(runs, ({ id }) => id);
  const failures = new Map(all('rejected').map((event) => [event.id, event]));
  return all('send')
    .filter(({ pattern }) => pattern === 'call')
    .map(({ id, at, service, redeliver = true }) => {
      const failure = failures.get(id);
      return { id, service, redeliver, failure, from: at, to: failure?.at, runs: runsById.get(id) ?? [] };
    });
}

/** When instances were frozen or being killed, when a node of the server was down, and when sends were slow. */
function periodsOf(all, runs) {
  const signals = (name) => all('signal').filter(({ signal }) => signal === name);
  const untilNext = (starts, ends) =>
    starts.map((start) => {
      const end = ends.find(({ at, instance }) => at >= start.at && instance === start.instance);
      return { ...start, from: start.at, to: end?.at ?? Infinity };
    });
  const blocks = runs
    .filter(({ blocksMs }) => blocksMs >= FROZEN_MS)
    .map(({ source, at, endedAt }) => ({ instance: source, from: at, to: endedAt }));
  const sentAt = new Map(all('sent').map(({ id, at }) => [id, at]));
  const slowSends = all('send')
    .filter(({ pattern, id, at }) => pattern !== 'call' && sentAt.get(id) - at >= SLOW_SEND_US)
    .map(({ id, at }) => ({ from: at, to: sentAt.get(id) }));
  return {
    slowSends,
    freezes: [...untilNext(signals('SIGSTOP'), signals('SIGCONT')), ...blocks],
    kills: untilNext(signals('SIGKILL'), all('exit')).map(untilNoticed),
    fulls: untilNext(all('full'), all('drained')).filter(({ rejectsAllWrites }) => rejectsAllWrites),
    outages: untilNext(all('down'), all('up'))
      .filter(({ hasCalls = true }) => hasCalls)
      .map(untilNoticed),
  };
}

/** Without a router, a request waits for the owner of its partition, and the next owner repeats what was not committed. */
function metSilentOwner({ service, from, to, runs }, { freezes, kills, outages }) {
  const atRisk = { from, to: Math.max(to ?? from, ...runs.map(({ at }) => at)) };
  return [...[...freezes, ...kills].filter(({ instance }) => serviceOf(instance) === service), ...outages].some(
    (period) => overlap({ from: period.from, to: period.to + SESSION_US }, atRisk),
  );
}

function isFailureExplained(call, periods) {
  const { code } = call.failure;
  const hitsService = (period) => serviceOf(period.instance) === call.service && overlap(period, call);
  const outages = periods.outages.filter((outage) => overlap(outage, call));
  if (outages.some(({ isOnlyNode }) => isOnlyNode)) return true;
  if (code === 'OVERLOADED' && periods.fulls.some((full) => overlap(full, call))) return true;
  if (code === 'TIMED_OUT' && outages.length > 0 && periods.slowSends.some((send) => overlap(send, call))) return true;
  if (code === 'RESPONDER_LOST' && !call.redeliver && (outages.length > 0 || periods.kills.some(hitsService)))
    return true;
  const startedElsewhere = ({ instance }) =>
    call.runs.at(-1)?.source !== instance &&
    call.runs.some(({ source, at }) => source !== instance && at <= call.from + PROMPT_US);
  return UNANSWERED.has(code) && periods.freezes.some((freeze) => hitsService(freeze) && !startedElsewhere(freeze));
}

function isRepeatExplained({ redeliver, runs }, { outages, slowSends }) {
  if (!redeliver || runs.length > 2) return false;
  const [first, second] = runs;
  const atRisk = { from: first.at - PROMPT_US, to: Math.min(first.endedAt + ACKNOWLEDGEMENT_US, second.at) };
  const kills = [first.killedAt, ...outages.filter(({ isKill }) => isKill).map(({ from }) => from)];
  // A broker that stalls loses its routers, and a responder whose event loop lags claims its requests too late.
  const isOnlyNodeDown = outages.some((outage) => outage.isOnlyNode && overlap(outage, atRisk));
  if (!isOnlyNodeDown && slowSends.some((send) => overlap(send, atRisk))) return true;
  return kills.some((at) => overlap({ from: at, to: at }, atRisk));
}
