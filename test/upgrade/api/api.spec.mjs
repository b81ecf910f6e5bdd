import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, expect, it } from '@jest/globals';
import { breakingChanges } from './check.mjs';
import { missingItems } from './programs.mjs';
import { snapshotOf } from './snapshot.mjs';
import { TypeGraph } from './type-graph.mjs';

const scratch = mkdtempSync(join(tmpdir(), 'trunkline-api-'));
afterAll(() => rmSync(scratch, { recursive: true, force: true }));

function treeWith(source) {
  const root = mkdtempSync(join(scratch, 'tree-'));
  mkdirSync(join(root, 'libs/a'), { recursive: true });
  const manifest = { name: 'a', exports: { '.': { 'trunkline-source': './index.ts' } } };
  writeFileSync(join(root, 'libs/a/package.json'), JSON.stringify(manifest));
  writeFileSync(join(root, 'libs/a/index.ts'), source);
  return root;
}

it('keeps every export, command, flag and HTTP route of the releases', () => {
  // The compiler is much faster outside Jest's sandbox.
  const script = fileURLToPath(new URL('check.mjs', import.meta.url));
  const { stdout, stderr, status } = spawnSync(process.execPath, [script], { encoding: 'utf8' });
  expect(`${stdout}${stderr}`.split('\n').filter(Boolean)).toEqual([]);
  expect(status).toBe(0);
});

it('names each kind of break, and accepts aliases and optional additions', () => {
  const before = `
    export class Bus { static create() {} lane() {} private secret = 1; send(options: { key?: string }) {} }
    export class Renamed { run() {} }
    export class TypeOnly {}
    export interface Engine { start(): void }
    export interface Health { status: string }
    export interface WorkOptions { order?: 'key' | 'none'; retry?: { attempts?: number }; name?: string }
    export function removed() {}
    export function connect(url: string) {}`;
  const after = `
    export class Bus { private lane() {} send(options: { id?: string }) {} }
    class Standard { run() {} stop() {} }
    export { Standard, Standard as Renamed };
    class TypeOnly {}
    export type { TypeOnly };
    export interface Engine { start(): void; stop(): void; flush?(): void }
    export interface Health { status: string; reason: string }
    export interface WorkOptions { order?: 'key'; retry?: { tries?: number }; name: string; added?: number }
    export function connect(url: string, port: number) {}`;
  expect(breakingChanges(snapshotOf(treeWith(before)), new TypeGraph(treeWith(after)))).toEqual([
    'a: type Bus lacks the member lane',
    'a: type Bus/send/(0) lacks the member key',
    'a: type Engine has a new required member stop',
    'a: type WorkOptions has a new required member name',
    "a: type WorkOptions/order lacks the value 'none'",
    'a: type WorkOptions/retry lacks the member attempts',
    'a: value Bus lacks the member create',
    'a: value TypeOnly is not exported',
    'a: value connect can no longer be called with 1 argument(s)',
    'a: value removed is not exported',
  ]);
});

it('names each break of a command or a route, and accepts optional additions', () => {
  const before = {
    'app get': ['1 argument(s)', '--all', '-a', '--output VALUE', '--output=json'],
    'app put': ['0 argument(s)', 'requires --key'],
    'app remove': [],
    'HTTP app': ['GET /health', 'POST /jobs/:'],
  };
  const after = {
    'app get': ['2 argument(s)', '--all', '--output VALUE', '--output=table', 'requires --region'],
    'app put': ['0 argument(s)', '1 argument(s)', '--force'],
    'app list': ['requires --region'],
    'HTTP app': ['GET /health', 'GET /jobs/:'],
  };
  expect(missingItems(before, after)).toEqual([
    'app get: no longer accepts 1 argument(s)',
    'app get: no longer accepts -a',
    'app get: no longer accepts --output=json',
    'app get: now requires --region',
    'app remove: is missing',
    'HTTP app: no longer accepts POST /jobs/:',
  ]);
});
