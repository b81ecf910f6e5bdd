import 'reflect-metadata';
import { readFileSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { Test } from '@nestjs/testing';
import { expect, it } from '@jest/globals';
import { memory } from 'trunkline/memory';
import { TrunklineModule } from 'trunkline';
import { Books } from './fragments.js';

/** Without indentation: what stands in a class or a function here stands alone on a page. */
const flat = (path: string): string =>
  readFileSync(join(process.cwd(), path), 'utf8').replaceAll(/^[ \t]+|[ \t]+$/gm, '');

const examples = readdirSync('test/examples').filter((name) => !name.startsWith('pages.'));
const compiled = [...examples.map((name) => `test/examples/${name}`), 'test/conformance/cluster-nest.spec.ts'].map(
  flat,
);

/** The pieces of each block of TypeScript, which blank lines part. What stands under **Before** is for other libraries. */
function blocksOf(page: string): string[][] {
  const blocks = [...flat(page).matchAll(/(\*\*Before\*\*\n\n)?```ts\n(.*?)\n```/gs)];
  return blocks.flatMap(([, before, code = '']) => (before === undefined ? [code.split(/\n{2,}/)] : []));
}

/** What the file that has most of a block lacks of it. */
function missing(pieces: readonly string[]): string[] {
  const lacks = compiled.map((file) => pieces.filter((piece) => !file.includes(piece)));
  return lacks.toSorted((left, right) => left.length - right.length)[0] ?? [];
}

const pages = ['bus', 'claims', 'engine-embedded', 'engine-kafka', 'engine-memory', 'engine-redis', 'nest', 'postgres'];

it.each(['README.md', 'libs/nest/MIGRATING.md', ...pages.map((lib) => `libs/${lib}/README.md`)])(
  '%s shows nothing but code that is compiled here',
  (page) => {
    const blocks = blocksOf(page);
    expect(blocks.length).toBeGreaterThan(0);
    expect(blocks.flatMap(missing)).toEqual([]);
  },
);

it('an application with a transactional handler does not start on an engine without transactions', async () => {
  const imports = [TrunklineModule.forRoot({ service: 'books', engine: memory() })];
  const app = await Test.createTestingModule({ imports, providers: [Books] }).compile();
  await expect(app.init()).rejects.toThrow('the engine memory, or its broker, has no transactions');
  await app.close();
});
