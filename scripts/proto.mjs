// `npm run proto:generate` writes the samples' code for the protobuf contracts. That code is committed, so that `npm ci`
// needs no protobuf compiler. `npm run proto:check` checks that it is current, that the contracts are well formed, and
// that they are compatible with the published ones.
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import './test-dependencies.mjs';

/** The contracts that each folder has the code of. */
const SOURCES = { 'apps/email/src/gen': 'proto/trunkline', 'apps/query/src/gen': 'proto/trunkline/query' };
const TOOLS = 'test/node_modules/@bufbuild';

/** @type {(...args: string[]) => void} */
function buf(...args) {
  const { status } = spawnSync(process.execPath, [`${TOOLS}/buf/bin/buf`, ...args], { stdio: 'inherit' });
  if (status !== 0) process.exit(status ?? 1);
}

/** @type {(source: string, out: string) => void} */
function generate(source, out) {
  const local = [process.execPath, `${TOOLS}/protoc-gen-es/bin/protoc-gen-es`];
  const plugins = [{ local, out, opt: ['target=ts', 'import_extension=js'] }];
  buf('generate', 'proto', '--path', source, '--template', JSON.stringify({ version: 'v2', clean: true, plugins }));
}

/** @type {(folder: string) => string} */
function contentOf(folder) {
  const files = readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter((name) => name.endsWith('.ts'));
  return JSON.stringify(files.toSorted().map((name) => [name, readFileSync(join(folder, name), 'utf8')]));
}

function check() {
  buf('lint', 'proto');
  buf('breaking', 'proto', '--against', 'proto/published.binpb');
  const fresh = mkdtempSync(join(tmpdir(), 'trunkline-'));
  process.once('exit', () => rmSync(fresh, { recursive: true, force: true }));
  for (const [folder, source] of Object.entries(SOURCES)) {
    generate(source, fresh);
    if (contentOf(fresh) === contentOf(folder)) continue;
    console.error(`${folder} does not match the contracts; run npm run proto:generate`);
    process.exit(1);
  }
  console.log('the contracts are well formed and compatible with the published ones, and their code is current');
}

if (process.argv[2] === 'generate') for (const [folder, source] of Object.entries(SOURCES)) generate(source, folder);
else check();
