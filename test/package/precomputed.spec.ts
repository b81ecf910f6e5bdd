// The engine's tests run the Lua that the sources link on import. Users run the Lua that the build has linked.
import { globSync, readFileSync } from 'node:fs';
import { expect, it } from '@jest/globals';
import ts from 'typescript';
import * as calls from '../../libs/engine-redis/src/calls/lua.precomputed.js';
import * as jobs from '../../libs/engine-redis/src/jobs/lua.precomputed.js';

function stringsOf(file: string): string[] {
  const strings: string[] = [];
  const visit = (node: ts.Node): void => {
    if (ts.isStringLiteralLike(node)) strings.push(node.text);
    else ts.forEachChild(node, visit);
  };
  visit(ts.createSourceFile(file, readFileSync(file, 'utf8'), ts.ScriptTarget.Latest));
  return strings;
}

it.each([
  'dist/esm/{redis,chunks/engine-redis-*}.js',
  'dist/cjs/{redis,chunks/engine-redis-*}.js',
  'libs/engine-redis/dist/bundle/**/*.js',
])('%s has exactly the Lua that the sources link', (pattern) => {
  const strings = new Set(globSync(pattern).flatMap(stringsOf));
  const missingOf = (module: Record<string, string>) =>
    Object.keys(module).filter((name) => !strings.has(module[name]!));
  expect({ calls: missingOf(calls), jobs: missingOf(jobs) }).toEqual({ calls: [], jobs: [] });
});
