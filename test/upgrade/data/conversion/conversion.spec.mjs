// Interrupts the conversion of the lease state in `v23-leases`.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { SourceTree } from '../../release.mjs';
import * as leasedBacklog from '../additions/scenarios/leased-backlog.mjs';
import { runProgram } from '../program.mjs';
import { unpackFixture } from '../unpack.mjs';

const scratch = mkdtempSync(join(tmpdir(), 'trunkline-conversion-'));
const current = SourceTree.current();
let programs;
beforeAll(async () => {
  const bundle = (name) => current.bundle(fileURLToPath(new URL(name, import.meta.url)));
  programs = { main: await bundle('interruptions.mjs'), worker: await bundle('killed-worker.mjs') };
});
afterAll(() => {
  current.close();
  rmSync(scratch, { recursive: true, force: true });
});

function run(store, interruption) {
  const { directory, writtenAtMs } = unpackFixture('v23-leases', store, scratch);
  return runProgram(programs.main, { store, interruption, writtenAtMs, worker: programs.worker }, directory);
}

describe.each(['single-node', 'cluster'])('a leased backlog on a %s', (store) => {
  it.concurrent('keeps its jobs, order and attempts if converting workers are killed', async () => {
    const types = ['share', 'share', 'classic'];
    expect(await run(store, 'killedWorkers')).toEqual({ types, backlog: leasedBacklog.expected() });
  });
});

it.concurrent('converts a leased backlog once the last member has left its group', async () => {
  expect(await run('single-node', 'remainingMember')).toEqual({
    typeWithMember: 'share',
    backlog: leasedBacklog.expected(),
  });
});

it.concurrent('finishes each of 6,000 retries once, although their first owner is killed amid them', async () => {
  const { finishedByFirst, ...result } = await run('single-node', 'killedOwner');
  expect(result).toEqual({ lagAfterConversion: 6_000, runs: 6_000, retriedJobs: 6_000 });
  expect(finishedByFirst).toBeGreaterThan(10);
});
