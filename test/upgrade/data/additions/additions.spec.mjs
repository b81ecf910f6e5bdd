import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { freePort, itUnless, startPostgres, startRedis } from '@trunkline/test-support';
import { SourceTree } from '../../release.mjs';
import { whyNoPostgres, whyNoRedis } from '../../requirements.mjs';
import { runProgram } from '../program.mjs';
import { unpackFixture } from '../unpack.mjs';
import { VERSIONS } from './versions.mjs';

const HERE = fileURLToPath(new URL('.', import.meta.url));
const SERVERS = {
  redis: { whyMissing: whyNoRedis, start: (directory) => startRedis('--appendonly', 'no', '--dir', directory) },
  postgres: { whyMissing: whyNoPostgres, start: () => startPostgres() },
};

const scratch = mkdtempSync(join(tmpdir(), 'trunkline-fixtures-'));
const current = SourceTree.current();
let reader;
beforeAll(async () => {
  reader = await current.bundle(join(HERE, 'reader.mjs'));
});
afterAll(() => {
  current.close();
  rmSync(scratch, { recursive: true, force: true });
});

it('has scenarios for every fixture after version 1', () => {
  const files = readdirSync(join(HERE, '..'), { recursive: true }).filter((file) => /^v(?!1\/)\d[^/]*\//.test(file));
  const known = Object.entries(VERSIONS).flatMap(([version, { stores }]) => {
    return Object.keys(stores).map((store) => `${version}/${store}.tar.gz`);
  });
  expect(new Set(files)).toEqual(new Set(known));
});

describe.each(Object.keys(VERSIONS))('the data that format %s added', (version) => {
  for (const [store, scenarios] of Object.entries(VERSIONS[version].stores)) {
    const title = `${store}: ${Object.keys(scenarios).join(', ')}`;
    const test = () => expectComplete(version, store, scenarios);
    const whyMissing = SERVERS[store]?.whyMissing;
    // The readers mostly wait, so they run concurrently.
    if (whyMissing === undefined) it.concurrent(title, test);
    else itUnless(whyMissing, title, test);
  }
});

async function expectComplete(version, store, scenarios) {
  const { directory, writtenAtMs } = unpackFixture(version, store, scratch);
  const saslPort = store === 'single-node' ? await freePort() : undefined;
  const server = await SERVERS[store]?.start(directory);
  try {
    const found = await runProgram(reader, { version, store, writtenAtMs, saslPort, url: server?.url }, directory);
    const expected = Object.entries(scenarios).map(([name, scenario]) => [name, scenario.expected({ name: store })]);
    expect(found).toEqual(Object.fromEntries(expected));
  } finally {
    await server?.close();
  }
}
