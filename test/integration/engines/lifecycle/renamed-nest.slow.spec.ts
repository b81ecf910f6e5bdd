// The outbox's providers must not depend on Nest's internals. It needs `npm run build`.
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, it } from '@jest/globals';

async function run(...args: string[]): Promise<unknown> {
  const { stdout } = await promisify(execFile)(process.execPath, [
    'test/integration/engines/lifecycle/renamed-nest.mjs',
    ...args,
  ]);
  return JSON.parse(stdout);
}

const WORKS = { importsLoader: true, provides: true, keepsOwn: true };

it("patches today's Nest", async () => {
  expect(await run('no such name')).toEqual({ ...WORKS, isRenamed: false, isPatched: true });
});

it("does not import Nest's loader without trunkline/postgres", async () => {
  expect(await run('no such name', 'without-postgres')).toEqual({ isRenamed: false, importsLoader: false });
});

it.each([
  ['the file of the loader', 'instance-loader'],
  ...[
    'InstanceLoader',
    'createInstancesOfDependencies',
    'getModules',
    'lookupComponentInParentModules',
    'loadProvider',
    'addProvider',
    'getCtorMetadata',
    'getPropertiesMetadata',
  ].map((name) => [name, `\\b${name}\\b`]),
  ["the loader's injector", String.raw`(?<=this\.)injector\b`],
  [
    "the injector's options",
    String.raw`(?<=class Injector \{\s+)options|(?<=this\.)options(?=\?\.preview| = options;\s+if \(options\?\.inst)`,
  ],
  ["a module's exports", String.raw`(?<=get |moduleRef\.|providers, |if \(!)exports(?=\(|\.has| })`],
  [
    'the name in the context of a lookup',
    String.raw`(?<=dependencyContext\.|\.\.\.dependencyContext, )name\b|(?<![.\w])name\b(?<=async lookupComponent\((?:(?!async )[^])*)`,
  ],
])('uses ordinary providers if Nest renames %s', async (_name, pattern) => {
  expect(await run(pattern)).toEqual({ ...WORKS, isRenamed: true, isPatched: false });
});
