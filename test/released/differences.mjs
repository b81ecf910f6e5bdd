// The tests of a release that fail today, each with the reason why its result was wrong or never public.
import { EIGHTH_RELEASE, FOURTH_RELEASE, NINTH_RELEASE, THIRD_RELEASE } from '../upgrade/release.mjs';

/**
 * @typedef {object} Difference
 * @property {string[]} releases
 * @property {string[]} suites Engines, or `examples`. The test must fail in each of them.
 * @property {string[]} [skippedIn] Suites that do not run the test, because it would fail only after a long wait.
 * @property {string} test A part of the test's full name.
 * @property {RegExp} error Any other failure of the test is unlisted.
 * @property {string} reason
 */

const ENGINES = ['memory', 'embedded', 'broker', 'redis', 'kafka'];
const WITHOUT_KAFKA = ['memory', 'embedded', 'broker', 'redis'];
/** The suites that include the tests of the job store. */
const JOB_STORES = ['memory', 'broker', 'redis'];

const DUPLICATE_REQUEST =
  "The test copies the records of a call's channel, and waits for the responder to run twice. A repeat was allowed, but never promised. A routed request runs once.";

/** @type {readonly Difference[]} */
export const DIFFERENCES = [
  {
    releases: [NINTH_RELEASE],
    suites: ['memory'],
    skippedIn: ['embedded', 'broker', 'redis', 'kafka'],
    test: 'the batches of a',
    error: /the next batch is filling/,
    reason:
      'The tests wait for a batch to fill while no slot is free. That let a hung batch take jobs from idle workers, and made a shutdown repeat them.',
  },
  {
    releases: [EIGHTH_RELEASE],
    suites: ['broker', 'redis'],
    test: 'revokes the lease of a cancelled job, and keeps its key closed until it is settled',
    error: /Expected +- 0\n\+ Received +\+ 6\n[^]*\+ +"blocking"/,
    reason: 'A renewal has the additional field `blocking`. The absence of other fields was never promised.',
  },
  {
    releases: [THIRD_RELEASE, FOURTH_RELEASE],
    suites: JOB_STORES,
    test: "passes a checkpoint to the job's later leases, and rejects one from an earlier lease",
    error: /Received length: 0/,
    reason: 'The test claims a replacement while the replaced job runs. That let the stale run write last.',
  },
  {
    releases: [THIRD_RELEASE],
    suites: JOB_STORES,
    test: 'cancels the running, delayed and later members of a set',
    error: /- +"added",\n\+ +"taken"/,
    reason: 'A job that joins a cancelled set never runs, so it was wrong to report it to its sender as created.',
  },
  {
    releases: [THIRD_RELEASE],
    suites: JOB_STORES,
    test: 'is not known on the log-based store, which rejects the options that need it',
    error: /Resolved to value: 0/,
    reason: 'The log-based store now has `clean`. UNSUPPORTED does not promise that a feature stays missing.',
  },
  {
    releases: [THIRD_RELEASE],
    suites: JOB_STORES,
    test: 'collapses the missed times of many schedules',
    error: /301 messages/,
    reason:
      "The test relies on a fault: a sender whose clock was behind made a new schedule run for a past time. The store's clock now decides.",
  },
  {
    releases: [THIRD_RELEASE],
    suites: ENGINES,
    test: 'report their state, progress and result to another process',
    error: /Expected +- 0\n\+ Received +\+ 1\n[^]*\+ +"maxAttempts"/,
    reason: 'A status has the additional field `maxAttempts`. The absence of other fields was never promised.',
  },
  {
    releases: [THIRD_RELEASE],
    suites: WITHOUT_KAFKA,
    test: 'that have expired are dropped without running the responder',
    error: /it is counted/,
    reason:
      'The request is still dropped, but by the router, so no responder counts it. Its delivery to a responder that starts after the deadline was never promised.',
  },
  {
    releases: [THIRD_RELEASE],
    suites: WITHOUT_KAFKA,
    test: 'duplicates of a request give its caller one reply',
    error: /the duplicate replies are counted as late/,
    reason: DUPLICATE_REQUEST,
  },
  {
    releases: [THIRD_RELEASE],
    suites: WITHOUT_KAFKA,
    test: 'duplicates of a stream request deliver each item once',
    error: /both streams have started/,
    reason: DUPLICATE_REQUEST,
  },
  {
    releases: [THIRD_RELEASE],
    suites: WITHOUT_KAFKA,
    test: 'are aborted at the drain deadline, and another worker runs their job again',
    error: /- +1,\n\+ +2,/,
    reason:
      'The second run of a job had `message.attempt` 1, although the release documents that interrupted runs raise it. They still use none of `retry.attempts`.',
  },
  {
    releases: [FOURTH_RELEASE],
    suites: ENGINES,
    test: 'agree in a random sequence of retries, redrives, discards and removals',
    error: /Received array: +\[true, true\]|"open": Array|Received: "discarded"/,
    reason:
      'Its model has the rules by which 0.3.0 lost the failed jobs of programs for 0.2.0: `clean` discards dead letters, and a discard and a retry exclude each other.',
  },
];
