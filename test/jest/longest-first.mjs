// Without timings from an earlier run, as on a fresh clone, Jest starts the largest files first. These files are small
// but slow: one that started last would run alone long after the others had finished.
import { matchesGlob, relative } from 'node:path';
import jestSequencer from '@jest/test-sequencer';

export const LONG = [
  'conformance/engines/{kafka-apache,cluster,redis-cluster,kafka-trunkline,job-store}',
  'conformance/engines/{redis,redis-job-store,kafka-transactions}',
  'integration/engines/{queues/job-payloads,tools/console-operations}',
  'wire/{clients/clients,clients/groups-restart,differential/differential}',
  'conformance/client/groups-{restart,mixed}',
  'conformance/{embedded.slow,memory}',
  'integration/{cluster-groups,retries-over-restarts,nest-health}.slow',
  'simulation/corpus.slow',
  'package/git-url',
].map((name) => `test/${name}.spec.ts`);

export default class LongestFirst extends (jestSequencer.default ?? jestSequencer) {
  sort(tests) {
    const sorted = super.sort(tests);
    const isLong = ({ path }) => LONG.some((glob) => matchesGlob(relative('.', path), glob));
    return [...sorted.filter(isLong), ...sorted.filter((test) => !isLong(test))];
  }
}
