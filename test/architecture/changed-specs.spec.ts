import { expect, it } from '@jest/globals';
import { partsForChanges } from '../../scripts/checks/changed-specs.mjs';

const selected = (...files: string[]) => partsForChanges(files).map(({ name, files: own }) => ({ name, files: own }));

it('adds only the changed files of a nightly part', () => {
  const redis = ['test/integration/engines/redis/a.spec.ts', 'test/integration/engines/redis/b.spec.ts'];
  const cluster = 'test/e2e/cluster/c.spec.mjs';
  expect(selected(...redis, cluster)).toEqual([
    { name: 'engines-redis-changed', files: redis },
    { name: 'cluster-faults-changed', files: [cluster] },
  ]);
});

it('adds nothing for specs that `release` already runs', () => {
  expect(selected('libs/bus/src/a.spec.ts', 'test/integration/engines/redis/calls/b.spec.ts')).toEqual([]);
});

it('adds all of a part that cannot select files', () => {
  expect(selected('test/streams/a.spec.ts')).toEqual([{ name: 'streams', files: undefined }]);
});
