// `npm run test:released`: runs the tests of the releases against the working tree. See README.md.
import { parseArgs } from 'node:util';
import {
  FIFTH_RELEASE,
  FOURTH_RELEASE,
  SEVENTH_RELEASE,
  EIGHTH_RELEASE,
  NINTH_RELEASE,
  SIXTH_RELEASE,
  THIRD_RELEASE,
  whyUnavailable,
} from '../upgrade/release.mjs';
import { compare } from './compare.mjs';
import { DIFFERENCES } from './differences.mjs';
import { ReleasedTests } from './released-tests.mjs';

const RELEASES = [
  THIRD_RELEASE,
  FOURTH_RELEASE,
  FIFTH_RELEASE,
  SIXTH_RELEASE,
  SEVENTH_RELEASE,
  EIGHTH_RELEASE,
  NINTH_RELEASE,
];
const ENGINE_SPECS = {
  memory: ['conformance/memory.spec.ts'],
  embedded: ['conformance/embedded{,.slow}.spec.ts'], // It has the suffix after 0.5.0.
  broker: ['conformance/engines/kafka-trunkline.spec.ts', 'conformance/engines/job-store-bus.slow.spec.ts'],
  redis: ['conformance/engines/redis.spec.ts', 'conformance/engines/redis-job-store.spec.ts'],
  kafka: ['conformance/engines/kafka-apache.spec.ts'],
};

/** @type {(release: string) => string[]} */
const defaultSuitesOf = (release) => [
  'examples',
  ...(release === RELEASES.at(-1) ? Object.keys(ENGINE_SPECS) : ['memory']),
];

/** @returns {{ releases: string[], suites: string[], namePattern: string | undefined }} */
function readArguments() {
  const { values } = parseArgs({
    options: {
      release: { type: 'string', default: RELEASES.join() },
      engine: { type: 'string' },
      examples: { type: 'boolean' },
      name: { type: 'string', short: 't' },
    },
  });
  const releases = choices('release', values.release, RELEASES);
  const suites = [
    ...(values.examples ? ['examples'] : []),
    ...choices('engine', values.engine, Object.keys(ENGINE_SPECS)),
  ];
  const missing = releases.map((release) => whyUnavailable(release)).find(Boolean);
  if (missing !== undefined) throw new Error(missing);
  return { releases, suites, namePattern: values.name };
}

/** @type {(flag: string, list: string | undefined, known: string[]) => string[]} */
function choices(flag, list, known) {
  const chosen = list?.split(',') ?? [];
  if (chosen.every((each) => known.includes(each))) return chosen;
  throw new Error(`--${flag} takes one or more of ${known.join(',')}, got "${list}"`);
}

/**
 * The pattern of `-t`, without the tests that a difference skips in this suite.
 *
 * @type {(release: string, suite: string, namePattern: string | undefined) => string}
 */
function patternFor(release, suite, namePattern = '') {
  const skipped = DIFFERENCES.filter(
    ({ releases, skippedIn }) => releases.includes(release) && skippedIn?.includes(suite),
  );
  return `^${skipped.map(({ test }) => `(?![^]*${RegExp.escape(test)})`).join('')}[^]*?(?:${namePattern})`;
}

/**
 * @param {string} release
 * @param {string} suite
 * @param {import('./compare.mjs').Outcome[]} outcomes
 * @returns {{ passed: number, failed: number }}
 */
function report(release, suite, outcomes) {
  const differences = DIFFERENCES.filter(
    ({ releases, suites }) => releases.includes(release) && suites.includes(suite),
  );
  const { listed, unlisted, stale } = compare(outcomes, differences);
  const [passed, skipped] = ['passed', 'skipped'].map(
    (wanted) => outcomes.filter(({ status }) => status === wanted).length,
  );
  const label = `${release} ${suite}`;
  for (const { name, error } of unlisted) console.log(`failed: ${label}: ${name}\n${error.replace(/^/gm, '    ')}`);
  for (const { test } of stale) console.log(`failed: ${label}: stale entry in differences.mjs: ${test}`);
  if (skipped === outcomes.length) console.log(`left out: ${label}: all tests, such as "${outcomes[0].name}"`);
  console.log(
    `${label}: ${passed} unchanged, ${listed.length} listed, ${unlisted.length} unlisted, ${skipped} skipped`,
  );
  return { passed, failed: unlisted.length + stale.length };
}

/** @returns {boolean} Whether tests ran, and the list of differences is exact. */
function main() {
  const { releases, suites, namePattern } = readArguments();
  const total = { passed: 0, failed: 0 };
  let hasRun = false;
  for (const release of releases) {
    const tests = new ReleasedTests(release);
    try {
      for (const suite of suites.length > 0 ? suites : defaultSuitesOf(release)) {
        const outcomes =
          suite === 'examples'
            ? [...tests.run(['examples/*.spec.ts'], namePattern), ...tests.compileExamples()]
            : tests.run(ENGINE_SPECS[suite], patternFor(release, suite, namePattern));
        const { passed, failed } = report(release, suite, outcomes);
        total.passed += passed;
        total.failed += failed;
        hasRun ||= outcomes.some(({ status }) => status !== 'skipped');
      }
    } finally {
      tests.close();
    }
  }
  console.log(`\n${total.passed} passed, ${total.failed} failed`);
  return hasRun && total.failed === 0;
}

try {
  process.exitCode = main() ? 0 : 1;
} catch (error) {
  console.error(error.message);
  process.exitCode = 1;
}
