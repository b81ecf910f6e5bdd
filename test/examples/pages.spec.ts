import { readFileSync, readdirSync } from 'node:fs';
import { posix } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { anchorsOf, brokenLinks, checkoutReferences, uncompiledCode } from './markdown.js';

const read = (path: string): string => readFileSync(path, 'utf8');

const GENERATED_FOLDER = /^(node_modules|dist|dist\.new|coverage|target|\.(?!github$).*)$/;

/** Does not use Git, because `npm test` also runs in a source archive. */
function findPages(folder = ''): string[] {
  return readdirSync(`./${folder}`, { withFileTypes: true }).flatMap((entry) => {
    const path = folder + entry.name;
    if (entry.isDirectory()) return GENERATED_FOLDER.test(entry.name) ? [] : findPages(`${path}/`);
    return path.endsWith('.md') ? [path] : [];
  });
}

function readSources(folder: string): string[] {
  return readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.ts') && name !== 'pages.spec.ts')
    .map((name) => read(`${folder}/${name}`));
}

// An example is a file of test/examples, which test/types/compile.spec.ts compiles, or a program of apps/examples.
const examples = [
  ...readSources('test/examples'),
  ...readdirSync('apps/examples/src').map((name) => readSources(`apps/examples/src/${name}`).join('\n')),
];

/** test/package/gateway.spec.ts writes every TypeScript block of this page to a project, and compiles and runs it there. */
const COMPILED_PAGE = 'docs/gateway.md';

describe.each(findPages())('%s', (page) => {
  if (page !== COMPILED_PAGE) {
    it('shows only TypeScript that an example contains', () => {
      expect(uncompiledCode(read(page), examples)).toEqual([]);
    });
  }

  it('links only to files and headings that exist', () => {
    expect(brokenLinks(page, read(page))).toEqual([]);
  });
});

it("users' pages name no commit, and do not mention ../shared", () => {
  const pages = findPages().filter((page) => /^(README\.md|docs\/|(apps|libs)\/)/.test(page));
  expect(pages.flatMap((page) => checkoutReferences(read(page)).map((text) => `${page}: ${text}`))).toEqual([]);
});

it('every page of the manual is within two clicks of the README', () => {
  const linksOf = (page: string): string[] =>
    Array.from(read(page).matchAll(/\]\(([^):#]+\.md)/g), ([, link]) => posix.join(posix.dirname(page), link!));
  const reached = new Set(linksOf('README.md').flatMap((page) => [page, ...linksOf(page)]));
  expect(findPages('docs/').filter((page) => !reached.has(page))).toEqual([]);
});

it("the manual's index lists every guide once", () => {
  const listed = Array.from(read('docs/README.md').matchAll(/^- \[.+?\]\((.+?)\)/gm), ([, link]) => `docs/${link}`);
  const isGuide = (page: string) => !/^docs\/(README|reference\/|internals\/|\.\.)/.test(page);
  expect(listed.filter(isGuide).toSorted()).toEqual(findPages('docs/').filter(isGuide).toSorted());
});

it('no guide redefines a contract of getting started, to whose app a reader adds its file', () => {
  const namesIn = (folder: string): string[] =>
    readSources(`test/examples/${folder}`).flatMap((code) => code.match(/(?<=(topic|queue|call)\(')[^']+/g) ?? []);
  const taken = namesIn('getting-started');
  expect(taken).toContain('orders.placed');
  expect(namesIn('guides').filter((name) => taken.includes(name))).toEqual([]);
});

describe('the page checks', () => {
  it('report commit ids and ../shared, but not numbers, words or encoded values', () => {
    const page = 'Since 4f906778 (`90d6716`), see ../shared/a. 604800000 is defaced, as is `2.5.4.5=#1302ab32`.';
    expect(checkoutReferences(page)).toEqual(['4f906778', '90d6716', '../shared']);
  });

  it('report code that no single example contains, except under **Before**', () => {
    const block = '```ts\none();\n\n  two();\n```\n';
    expect(uncompiledCode(block, ['two();\nother();\n  one();'])).toEqual([]);
    expect(uncompiledCode(block, ['one();', 'two();'])).toEqual(['two();']);
    expect(uncompiledCode(`**Before**\n\n${block}`, [''])).toEqual([]);
  });

  it('report a missing file or heading, and ignore code and URLs', () => {
    const valid = '# Title\n[a](#title) [b](queues.md#batches) [c](../libs) [d](https://example.com) `[e](code)`\n';
    const broken = '[f](missing.md) [g](queues.md#missing) [h](#missing)\n\n[i]: undefined.md';
    const targets = ['missing.md', 'queues.md#missing', '#missing', 'undefined.md'];
    expect(brokenLinks('docs/page.md', valid + broken)).toEqual(targets);
  });

  it('derive anchors as GitHub does', () => {
    const page = "# Nest's `a.b()`, [too](x.md)\n## Same\n## Same\n```sh\n# comment\n```";
    expect(anchorsOf(page)).toEqual(['nests-ab-too', 'same', 'same-1']);
  });
});
