// Without timings from an earlier run, as on a fresh clone, Jest starts the largest files first. These files are small
// but slow: one that started last would run alone long after the others had finished.
import jestSequencer from '@jest/test-sequencer';

const LONG = [
  /engines\/(kafka-apache|cluster|redis-cluster|kafka-trunkline|job-store)\.spec/,
  /engines\/(redis|redis-job-store|kafka-transactions|job-payloads|console-operations)\.spec/,
  /wire\/(clients\/clients|differential\/differential)\.spec/,
  /groups-(restart|mixed)\.spec/,
  /conformance\/(embedded|memory)\.spec/,
  /integration\/(cluster-groups|retries-over-restarts|nest-health)\.spec/,
  /simulation\/corpus\.spec/,
  /package\/git-url\.spec/,
];

export default class LongestFirst extends (jestSequencer.default ?? jestSequencer) {
  sort(tests) {
    const sorted = super.sort(tests);
    const isLong = ({ path }) => LONG.some((pattern) => pattern.test(path));
    return [...sorted.filter(isLong), ...sorted.filter((test) => !isLong(test))];
  }
}
