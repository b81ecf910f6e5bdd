// Released processes share the claim store with current ones during a deploy, and after a rollback.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from '@jest/globals';
import { claimCheck, folder } from '@trunkline/claims';
import { itUnless } from '@trunkline/testing';
import { runProgram } from '../data/program.mjs';
import { FIRST_RELEASE, REPOSITORY, SECOND_RELEASE, SourceTree, whyUnavailable } from '../release.mjs';

for (const release of [FIRST_RELEASE, SECOND_RELEASE]) {
  itUnless(whyUnavailable(release), `${release} keeps and reads the expired payload of a job`, async () => {
    const path = mkdtempSync(join(tmpdir(), 'trunkline-rollback-'));
    const tree = SourceTree.released(release);
    try {
      const claims = claimCheck({ store: folder(path), clock: { nowMs: () => Date.UTC(2020, 0, 1) } });
      const ticket = await claims.put(Buffer.from('job'), { queue: 'print' });
      await claims.put(Buffer.from('event'));
      const program = await tree.bundle(join(REPOSITORY, 'test/upgrade/rollback/read-payload.mjs'));
      expect(await runProgram(program, { path, ticket }, path)).toEqual({ removed: 1, payload: 'job' });
    } finally {
      tree.close();
      rmSync(path, { recursive: true, force: true });
    }
  });
}
