import { describe, expect, it } from '@jest/globals';
import { importViolations } from './imports.js';
import { packageViolations, tableViolations } from './packages.js';
import { fileViolations, purityViolations } from './purity.js';
import { readSourceTree, type SourceTree } from './source-tree.js';

const tree = readSourceTree();

describe('the repository', () => {
  it('has source files to check', () => {
    expect(tree.size).toBeGreaterThan(300);
    expect(tree.has('libs/kernel/src/ids.ts')).toBe(true);
  });

  it('has no cycle between libs, and the broker libs and bus libs are independent', () => {
    expect([...tableViolations()]).toEqual([]);
  });

  it('imports only what the layer table allows', () => {
    expect([...importViolations(tree)]).toEqual([]);
  });

  it('uses no impure globals in pure libs', () => {
    expect([...purityViolations(tree)]).toEqual([]);
  });

  it('declares the imports of each package in its package.json and tsconfig.json', () => {
    expect([...packageViolations(tree)]).toEqual([]);
  });

  it('has no unfinished-work markers or disabled checks in shipped source', () => {
    expect([...fileViolations(tree)]).toEqual([]);
  });
});

/** A source tree with only the given files. */
function treeOf(files: Readonly<Record<string, string>>): SourceTree {
  return new Map(Object.entries(files));
}

describe('the checks detect a violation', () => {
  it.each<[violation: string, path: string, text: string, message: string]>([
    [
      'a lower lib imports a higher one',
      'libs/bus/src/a.ts',
      "import { Raft } from '@trunkline/broker-raft';",
      'may not import broker-raft',
    ],
    [
      'a type-only import',
      'libs/broker-log/src/a.ts',
      "import type { Api } from '@trunkline/kafka-protocol';",
      'may not import kafka-protocol',
    ],
    [
      "an engine imports the bus's internal entry",
      'libs/engine-redis/src/a.ts',
      "import '@trunkline/bus/engine'; import '@trunkline/bus/internal';",
      'may not import bus/internal',
    ],
    ['a re-export', 'libs/bus/src/a.ts', "export * from '@trunkline/kafka-protocol';", 'may not import kafka-protocol'],
    ['a dynamic import', 'libs/bus/src/a.ts', "await import('@trunkline/broker-log');", 'may not import broker-log'],
    [
      'a relative path into another lib',
      'libs/bus/src/a.ts',
      "import '../../kernel/src/ids.js';",
      'reaches into kernel by a path; import it by its package name',
    ],
    [
      'a path inside a package',
      'libs/bus/src/a.ts',
      "import '@trunkline/kernel/dist/ids.js';",
      'imports the internal path kernel/dist/ids.js; import @trunkline/kernel',
    ],
    [
      'a lib imports its own index by path',
      'libs/bus/src/deep/a.ts',
      "import { x } from '../index.js';",
      'imports its own index; import the file',
    ],
    [
      'a lib imports its own index by name',
      'libs/bus/src/a.ts',
      "import { x } from '@trunkline/bus';",
      'imports its own index; import the file',
    ],
    [
      'a pure lib imports a Node module',
      'libs/kernel/src/ids.ts',
      "import fs from 'node:fs';",
      'is pure, but imports node:fs',
    ],
    [
      'a lib imports test-support',
      'libs/nest/src/a.ts',
      "import '@trunkline/test-support';",
      'may not import test-support: it is for tests only',
    ],
    [
      'an app imports test-support',
      'apps/email/src/a.ts',
      "import '@trunkline/test-support';",
      'may not import test-support: it is for tests only',
    ],
    [
      'a lib imports an app',
      'libs/nest/src/a.ts',
      "import '@trunkline/email';",
      'may not import email: it is an app, or there is no such lib',
    ],
    [
      'an app imports an app',
      'apps/demo/src/a.ts',
      "import '../../email/src/main.js';",
      'reaches into email by a path; import it by its package name',
    ],
    [
      'the page imports server code',
      'apps/console/src/a.tsx',
      "import '../../../libs/console/src/routes.js';",
      'reaches into console by a path; import it by its package name',
    ],
    [
      'a lib imports an unlisted third-party package',
      'libs/broker-log/src/a.ts',
      "import _ from 'lodash';",
      'may not import lodash',
    ],
    [
      'an app imports an undeclared package',
      'apps/email/src/a.ts',
      "import _ from 'lodash/fp';",
      'imports lodash, which its package.json does not declare',
    ],
    [
      'an app imports a type from an undeclared package',
      'apps/email/src/a.ts',
      "import type { Reply } from 'fastify';",
      'imports fastify, which its package.json does not declare',
    ],
    [
      'the test-support lib imports an undeclared package',
      'libs/test-support/src/a.ts',
      "import { it } from '@jest/globals';",
      'imports @jest/globals, which its package.json does not declare',
    ],
    [
      'a spec reaches into another lib',
      'libs/broker-log/src/a.spec.ts',
      "import '../../kernel/src/ids.js';",
      'reaches into kernel by a path; import it by its package name',
    ],
  ])('%s', (_title, path, text, message) => {
    expect([...importViolations(treeOf({ [path]: text }))]).toEqual([`${path}: ${message}`]);
  });

  it('but accept allowed imports', () => {
    const allowed = treeOf({
      'libs/broker/src/a.ts': "import '@trunkline/broker-raft'; import './b.js';",
      'libs/broker/src/a.spec.ts':
        "import '@trunkline/test-support'; import 'fast-check'; import '../test/fixture.js';",
      'libs/platform/src/a.ts': "import 'node:fs';",
      'apps/email/src/a.ts': "import '@trunkline/nest'; import 'node:fs'; import 'lodash/fp';",
      'apps/email/package.json': '{ "dependencies": { "lodash": "1" } }',
    });
    expect([...importViolations(allowed)]).toEqual([]);
  });

  it.each([
    ['const t = Date.now();', 'Date.now'],
    ['const t = new Date();', 'Date.new'],
    ['const d = Math.random();', 'Math.random'],
    ['setTimeout(run, 1);', 'setTimeout'],
    ['const later = setImmediate;', 'setImmediate'],
    ['const at = performance.now();', 'performance'],
    ['if (process.env.X) run();', 'process'],
    ['const world = { process };', 'process'],
    ['const id = crypto.randomUUID();', 'crypto'],
    ['const bytes = Buffer.from(text);', 'Buffer'],
    ['console.log(1);', 'console'],
    ['await Promise.race([AbortSignal.timeout(1)]);', 'AbortSignal.timeout'],
  ])('a pure lib contains %j', (text, message) => {
    expect([...purityViolations(treeOf({ 'libs/broker-raft/src/a.ts': text }))]).toEqual([
      `libs/broker-raft/src/a.ts: is pure, but uses ${message}`,
    ]);
    expect([...purityViolations(treeOf({ 'libs/platform/src/a.ts': text }))]).toEqual([]);
    expect([...purityViolations(treeOf({ 'libs/broker-raft/src/a.spec.ts': text }))]).toEqual([]);
  });

  it('but ignore global names in comments, strings, keys and members', () => {
    const text = `
      import { fetch } from './01-fetch.js';
      /** See {@link require}. */
      export const handlers = [fetch];
      // process, setTimeout, Date.now()
      const said = 'Buffer.from' + \`crypto\`;
      const row = { process: 1, fetch: said };
      interface Port { fetch(process: number): void; readonly console: string }
      export class Partition { fetch(): Date { return new Date(row.process); } }
      queueMicrotask(() => this.process.fetch());`;
    expect([...purityViolations(treeOf({ 'libs/broker-raft/src/a.ts': text }))]).toEqual([]);
  });

  it.each<[message: string, files: Readonly<Record<string, string>>]>([
    [
      'libs/bus/package.json: declares broker-raft, which it may not import',
      { 'libs/bus/package.json': '{ "dependencies": { "@trunkline/broker-raft": "0" } }' },
    ],
    [
      'libs/bus/package.json: declares kernel, which no file imports',
      { 'libs/bus/package.json': '{ "dependencies": { "@trunkline/kernel": "0" } }' },
    ],
    [
      'libs/bus/package.json: does not declare kernel, which it imports',
      {
        'libs/bus/package.json': '{}',
        'libs/bus/tsconfig.json': '{ "references": [{ "path": "../kernel" }] }',
        'libs/bus/src/a.ts': "import '@trunkline/kernel';",
      },
    ],
    [
      'libs/bus/tsconfig.json: has no reference to kernel',
      {
        'libs/bus/package.json': '{ "dependencies": { "@trunkline/kernel": "0" } }',
        'libs/bus/src/a.ts': "import '@trunkline/kernel';",
      },
    ],
    [
      'apps/shop/package.json: does not declare kernel, which it imports',
      {
        'apps/shop/package.json': '{}',
        'apps/shop/tsconfig.json': '{ "references": [{ "path": "../../libs/kernel" }] }',
        'apps/shop/src/a.ts': "import '@trunkline/kernel';",
      },
    ],
    [
      'apps/shop/tsconfig.json: has no reference to kernel',
      {
        'apps/shop/package.json': '{ "dependencies": { "@trunkline/kernel": "0" } }',
        'apps/shop/src/a.ts': "import type { Offset } from '@trunkline/kernel';",
      },
    ],
    [
      'apps/shop/package.json: declares bus, which no file imports',
      { 'apps/shop/package.json': '{ "dependencies": { "@trunkline/bus": "0" } }' },
    ],
    [
      'libs/test-support/package.json: declares broker-log, which no file imports',
      { 'libs/test-support/package.json': '{ "dependencies": { "@trunkline/broker-log": "0" } }' },
    ],
    ['libs/news/package.json: the layer table has no entry for news', { 'libs/news/package.json': '{}' }],
  ])('%s', (message, files) => {
    expect([...packageViolations(treeOf(files))]).toEqual([message]);
  });

  it.each([
    ['libs/broker-log/src/a.ts', '// @ts-ignore\n', 'contains @ts-ignore'],
    ['apps/email/src/a.ts', '// TODO later\n', 'contains TODO'],
    ['libs/broker-log/src/a.ts', '/* eslint-disable no-console */\n', 'contains eslint-disable'],
  ])('in %s: %j', (path, text, message) => {
    expect([...fileViolations(treeOf({ [path]: text }))]).toEqual([`${path}: ${message}`]);
  });
});
