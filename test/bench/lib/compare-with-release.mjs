// Measures the working tree and the released commit alternately. They take turns going first.
import { FIRST_RELEASE, SourceTree, whyUnavailable } from '../../upgrade/release.mjs';
import { median } from './measure.mjs';

/**
 * `bundle(tree)` builds one version's programs, and `measure(programs)` runs them once. Each of `rows` is
 * `[name, unit, field of the result, goal]`.
 */
export async function compareWithRelease(report, runs, { bundle, measure, rows }) {
  const reason = whyUnavailable();
  if (reason !== undefined) return console.log(`left out: ${reason}`);
  const trees = [SourceTree.current(), SourceTree.released()];
  const versions = [];
  try {
    for (const tree of trees) versions.push({ programs: await bundle(tree), results: [] });
    for (let run = 0; run < runs; run++) {
      for (const { programs, results } of run % 2 === 0 ? versions : versions.toReversed())
        results.push(await measure(programs));
    }
  } finally {
    for (const tree of trees) tree.close();
  }
  for (const [name, unit, field, goal] of rows) {
    const samples = versions.map(({ results }) => results.map((result) => result[field]));
    const [ours, yardstick] = samples.map(median);
    report.add({ name, mode: 'os', unit, ours, yardstickName: FIRST_RELEASE, yardstick, goal });
    const [current, released] = samples.map(
      (values) => `${Math.round(Math.min(...values))} to ${Math.round(Math.max(...values))}`,
    );
    console.log(`  range: ${current}; ${FIRST_RELEASE}: ${released}`);
  }
}
