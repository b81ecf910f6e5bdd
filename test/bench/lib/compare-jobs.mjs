// Runs one measurement on the working tree and its peers alternately, and reports each row against its yardsticks.
import { LAST_RELEASE } from '../../upgrade/release.mjs';
import { BULLMQ, jobSystems } from './job-systems.mjs';
import { median } from './measure.mjs';

/** Ten times the load may cost ten times as much. The required ratio leaves a fifth more for the spread between runs. */
const LINEAR_GOAL = { atMost: 12, aim: 10 };

export const againstBullMq = (goal) => ({ peer: BULLMQ, goal });
export const againstRelease = (goal) => ({ peer: LAST_RELEASE, goal });
/** An absolute upper limit, and optionally a lower value to aim for. */
export const againstLimit = (limit, aim) => ({
  name: 'limit',
  of: () => limit,
  goal: { atMost: 1, aim: aim && aim / limit },
});
/** Another value of the same result. */
export const againstField = (name, field, goal) => ({ name, of: (result) => result[field], goal });
/** The same value under another load, which the result holds in `baseline`. */
export const againstBaseline = (name, goal) => ({ name, of: ({ baseline }, field) => baseline[field], goal });
/** The same value at a tenth of the load, which the result holds in `tenth`. */
export const againstTenth = (goal = LINEAR_GOAL) => ({ name: 'a tenth', of: ({ tenth }, field) => tenth[field], goal });

/** The growth of resident memory. It is at least 1 MB, because less is noise and cannot be divided by. */
export const addedMb = (beforeMb, afterMb) => Math.max(1, afterMb - beforeMb);

/**
 * `measure(system)` returns the result of one run. A row is `{ name, unit, field, engine?, against }`, where `against`
 * lists its yardsticks. Only the peers that the rows name are measured, or with `--all-peers` all of `peers`.
 * Systems that mostly wait can be measured `isConcurrent`. `brokers` replaces the one broker that `--flush` describes.
 */
export async function compareJobs(report, runs, options, comparison) {
  const { rows, measure, isConcurrent, engines = ['broker', 'redis'], peers = [BULLMQ, LAST_RELEASE] } = comparison;
  const named = rows.flatMap(({ against }) => against.flatMap(({ peer }) => peer ?? []));
  const systems = jobSystems({
    engines: engines.filter((engine) => engine === (options.engine ?? engine)),
    jobStores: options.jobStores,
    brokers: comparison.brokers ?? [{ flush: options.flush }],
    peers: options.allPeers ? peers : named,
    isBundled: named.some((peer) => peer !== BULLMQ),
  });
  const results = new Map(systems.map((system) => [system, []]));
  const measureOne = async (system) => results.get(system).push(await measure(system));
  for (let run = 0; run < runs; run++) {
    if (isConcurrent) await Promise.all(systems.map(measureOne));
    else for (const system of run % 2 === 0 ? systems : systems.toReversed()) await measureOne(system);
  }
  for (const row of rows) {
    const ours = systems.filter(({ peer, engine }) => peer === undefined && engine === (row.engine ?? engine));
    for (const system of ours) addRow(report, results, row, system, options.allPeers ? peers : []);
  }
}

function addRow(report, results, { name, unit, field, against }, system, morePeers) {
  const valueOf = (one, read = (result) => result[field]) => {
    const values = results.get(one)?.map((result) => read(result, field)) ?? [undefined];
    return values.includes(undefined) ? undefined : median(values);
  };
  const peerValue = (peer) =>
    valueOf([...results.keys()].find((one) => one.peer === peer && (peer === BULLMQ || one.engine === system.engine)));
  const unnamed = morePeers.filter(
    (peer) => peerValue(peer) !== undefined && !against.some((one) => one.peer === peer),
  );
  const yardsticks = [...against, ...unnamed.map((peer) => ({ peer }))].map(
    ({ peer, name: yardstickName = peer, of, goal }) => ({
      yardstickName,
      yardstick: peer === undefined ? valueOf(system, of) : peerValue(peer),
      goal,
    }),
  );
  for (const yardstick of yardsticks.length > 0 ? yardsticks : [{}]) {
    report.add({ name, mode: system.mode, unit, ours: valueOf(system), ...yardstick });
  }
}
