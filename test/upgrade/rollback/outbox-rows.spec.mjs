// A released relay sends the rows of current writers during a deploy, and after a rollback.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from '@jest/globals';
import { Bus, queue, text } from '@trunkline/bus';
import { claimCheck, folder } from '@trunkline/claims';
import { embedded } from '@trunkline/engine-embedded';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { PostgresOutbox, pgTransactions } from '@trunkline/postgres';
import { itUnless, startPostgres } from '@trunkline/testing';
import pg from 'pg';
import { runProgram } from '../data/program.mjs';
import { REPOSITORY, SIXTH_RELEASE, SourceTree, THIRD_RELEASE, whyUnavailable } from '../release.mjs';
import { whyNoPostgres } from '../requirements.mjs';

const Scans = queue('scans', text(), { tracked: true });

for (const release of [THIRD_RELEASE, SIXTH_RELEASE]) {
  itUnless(
    whyUnavailable(release) ?? whyNoPostgres,
    `${release} relays a row with a payload copy and a server's label`,
    async () => {
      const path = mkdtempSync(join(tmpdir(), 'trunkline-rollback-'));
      const tree = SourceTree.released(release);
      const server = await startPostgres();
      const pool = new pg.Pool({ connectionString: server.url });
      const claims = claimCheck({ store: folder(path) });
      const bus = new Bus({
        service: 'archive',
        engine: embedded({ memory: true }),
        clock: nodeClock,
        random: nodeRandom,
        claims,
      });
      try {
        const outbox = new PostgresOutbox({ bus, transaction: pgTransactions(pool) });
        await pool.query(outbox.definition);
        const jobs = [];
        for (const length of [1, 2_000_000, 3])
          jobs.push({ length, ...(await outbox.publish(pool, Scans, 'x'.repeat(length), { key: 'book' })) });
        expect((await pool.query('SELECT 1 FROM trunkline_outbox WHERE length(headers) > 2000000')).rowCount).toBe(1);
        const program = await tree.bundle(join(REPOSITORY, 'test/upgrade/rollback/relay-outbox.mjs'));
        expect(await runProgram(program, { url: server.url, path, count: jobs.length }, path)).toEqual(jobs);
        expect((await pool.query('SELECT 1 FROM trunkline_outbox')).rowCount).toBe(0);
      } finally {
        await Promise.all([bus.close(), pool.end()]);
        await server.close();
        tree.close();
        rmSync(path, { recursive: true, force: true });
      }
    },
  );
}
