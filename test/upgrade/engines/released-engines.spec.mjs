// The memory engine of each release stands in for a third party's engine: its imports resolve to the working tree.
// The first two implement the deprecated `Engine`. The third implements `BusEngine`, and has a job store.
// The fourth also repairs jobs and routes calls.
import { spawnSync } from 'node:child_process';
import { globSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { afterAll, describe, expect, it } from '@jest/globals';
import { describeAsyncContext } from '../../../libs/testing/src/conformance/bus/async-context.ts';
import { describeBusDeadLetters } from '../../../libs/testing/src/conformance/bus/dead-letters.ts';
import { describeBusDelays } from '../../../libs/testing/src/conformance/bus/delays.ts';
import { describeDuplicates } from '../../../libs/testing/src/conformance/bus/duplicates.ts';
import { describeGlobalConcurrency } from '../../../libs/testing/src/conformance/bus/global-concurrency.ts';
import { describeBusHandling } from '../../../libs/testing/src/conformance/bus/handlers.ts';
import { describeJobRepairs } from '../../../libs/testing/src/conformance/bus/job-repairs.ts';
import { describeBusOptions } from '../../../libs/testing/src/conformance/bus/options.ts';
import { describeBusPausing } from '../../../libs/testing/src/conformance/bus/pausing.ts';
import { describePoison } from '../../../libs/testing/src/conformance/bus/poison-messages.ts';
import { describeBusPubSub } from '../../../libs/testing/src/conformance/bus/pub-sub.ts';
import { describeBusQueues } from '../../../libs/testing/src/conformance/bus/queues.ts';
import { describeBusRates } from '../../../libs/testing/src/conformance/bus/rate-limits.ts';
import { describeBusReplies } from '../../../libs/testing/src/conformance/bus/replies.ts';
import { describeBusRequests } from '../../../libs/testing/src/conformance/bus/requests.ts';
import { describeRestarts } from '../../../libs/testing/src/conformance/bus/restarts.ts';
import { describeRouting } from '../../../libs/testing/src/conformance/bus/routing.ts';
import { describeStoredQueues } from '../../../libs/testing/src/conformance/bus/stored-queues.ts';
import { describeTelemetry } from '../../../libs/testing/src/conformance/bus/telemetry.ts';
import { describeTrackedJobs } from '../../../libs/testing/src/conformance/bus/tracked-jobs.ts';
import { Kit } from '../../../libs/testing/src/conformance/kit.ts';
import { describeBroadcast } from '../../../libs/testing/src/conformance/port/broadcast.ts';
import { describeGroups } from '../../../libs/testing/src/conformance/port/groups.ts';
import { describeHistory } from '../../../libs/testing/src/conformance/port/history.ts';
import { describeLeases } from '../../../libs/testing/src/conformance/port/leases.ts';
import { describePublishing } from '../../../libs/testing/src/conformance/port/publishing.ts';
import { describeRetries } from '../../../libs/testing/src/conformance/port/retries.ts';
import { expectRepairsUnsupported } from '../missing-repairs.mjs';
import {
  FIFTH_RELEASE,
  FIRST_RELEASE,
  FOURTH_RELEASE,
  REPOSITORY,
  SECOND_RELEASE,
  SEVENTH_RELEASE,
  EIGHTH_RELEASE,
  NINTH_RELEASE,
  SIXTH_RELEASE,
  SourceTree,
  THIRD_RELEASE,
  whyUnavailable,
} from '../release.mjs';

const SECTIONS = [
  describeGroups,
  describeRetries,
  describeBroadcast,
  describeHistory,
  describeBusQueues,
  describeBusDelays,
  describeBusRates,
  describeGlobalConcurrency,
  describeBusHandling,
  describeBusDeadLetters,
  describeTrackedJobs,
  describeBusPausing,
  describeBusRequests,
  describeBusReplies,
  describeBusOptions,
  describeDuplicates,
  describePoison,
  describeRestarts,
];
/** These need members that the first release's port did not have. */
const LATER_SECTIONS = [describeAsyncContext, describePublishing, describeBusPubSub, describeLeases, describeTelemetry];
/** The sections that use what the third release added to the port. */
const JOB_STORE_SECTIONS = [describeBusQueues, describeStoredQueues, describeTrackedJobs, describeMissingRepairs];
/** The sections that use what the fourth release added. */
const ROUTER_AND_REPAIR_SECTIONS = [describeBusRequests, describeRouting, describeJobRepairs];

const ENGINE = 'libs/engine-memory/src/index.ts';
/** A wrapper that forwards each member of another engine. */
const WRAPPER = 'libs/nest/src/testing/tracked-engine.ts';

await describeRelease(FIRST_RELEASE, SECTIONS, [ENGINE]);
await describeRelease(SECOND_RELEASE, [...SECTIONS, ...LATER_SECTIONS], [ENGINE, WRAPPER]);
await describeRelease(THIRD_RELEASE, [describeGroups, describeBusPubSub, ...JOB_STORE_SECTIONS], [ENGINE, WRAPPER]);
for (const commit of [FOURTH_RELEASE, FIFTH_RELEASE, SIXTH_RELEASE, SEVENTH_RELEASE, EIGHTH_RELEASE, NINTH_RELEASE])
  await describeRelease(commit, [describeGroups, describeBusQueues, ...ROUTER_AND_REPAIR_SECTIONS], [ENGINE, WRAPPER]);

async function describeRelease(commit, sections, files) {
  const name = `an engine written against ${commit}`;
  const reason = whyUnavailable(commit);
  if (reason !== undefined) return it.skip(`${name} (${reason})`, () => {});
  const tree = SourceTree.released(commit);
  for (const lib of ['jobs', 'calls']) useOwnLibrary(tree.root, lib);
  useInternalEntry(tree.root);
  const { MemoryEngine, MemoryStore } = await import(join(tree.root, ENGINE));

  describe(name, () => {
    afterAll(() => tree.close());

    it('compiles', () => expect(compile(tree.root, files)).toEqual({ status: 0, output: '' }));

    const kit = new Kit({
      features: new MemoryEngine().features,
      hasJobStore: [
        THIRD_RELEASE,
        FOURTH_RELEASE,
        FIFTH_RELEASE,
        SIXTH_RELEASE,
        SEVENTH_RELEASE,
        EIGHTH_RELEASE,
        NINTH_RELEASE,
      ].includes(commit),
      routesCalls: [
        FOURTH_RELEASE,
        FIFTH_RELEASE,
        SIXTH_RELEASE,
        SEVENTH_RELEASE,
        EIGHTH_RELEASE,
        NINTH_RELEASE,
      ].includes(commit),
      open: async () => {
        const store = new MemoryStore();
        return {
          engine: () => new MemoryEngine({ store }),
          engineWithoutJobStore: () => new MemoryEngine({ store, jobStore: false }),
          close: async () => {},
        };
      },
    });
    for (const describeSection of sections) describeSection(kit);
  });
}

function describeMissingRepairs(kit) {
  it('rejects the repairs that its job store lacks', async () => {
    const bus = kit.bus('admin');
    await bus.start();
    await expectRepairsUnsupported(bus);
  });
}

/** The library is internal. A third party has its own store and router, which do not change with the working tree. */
function useOwnLibrary(root, lib) {
  const own = join(root, `libs/${lib}/src/index.js`);
  for (const file of globSync(join(root, 'libs/engine-memory/src/**/*.ts'))) {
    writeFileSync(file, readFileSync(file, 'utf8').replaceAll(`@trunkline/${lib}`, relative(dirname(file), own)));
  }
}

/** The wrapper belongs to the Nest module, so it also uses two names that are now in `@trunkline/bus/internal`. */
function useInternalEntry(root) {
  const folder = join(root, dirname(WRAPPER));
  const files = globSync(join(folder, '*.ts'));
  if (files.length === 0) return;
  for (const file of files)
    writeFileSync(file, readFileSync(file, 'utf8').replaceAll('@trunkline/bus/engine', './bus-engine.js'));
  const moved = "export { groupOfRedriveChannel, redriveRecordKey } from '@trunkline/bus/internal';";
  writeFileSync(join(folder, 'bus-engine.ts'), `export * from '@trunkline/bus/engine';\n${moved}\n`);
}

function compile(root, files) {
  const project = join(root, 'engine.tsconfig.json');
  const compilerOptions = { rootDir: '/' };
  const config = { extends: join(REPOSITORY, 'test/tsconfig.json'), compilerOptions, files, include: [] };
  writeFileSync(project, JSON.stringify(config));
  const args = [join(REPOSITORY, 'node_modules/typescript-native/bin/tsc'), '-p', project, '--pretty', 'false'];
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' });
  return { status, output: stdout + stderr };
}
