// Checks the code blocks and links of a Markdown page.
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

const unindent = (text: string): string => text.replaceAll(/^[ \t]+|[ \t]+$/gm, '');
const withoutCodeBlocks = (page: string): string => page.replaceAll(/^[ \t]*```.*?^[ \t]*```/gms, '');

/**
 * The TypeScript of a page that the examples lack. Blank lines divide a block into pieces, which must all occur in one
 * example, in any order and at any indentation. A block under `**Before**` shows another library and is exempt.
 */
export function uncompiledCode(page: string, examples: readonly string[]): string[] {
  const sources = examples.map(unindent);
  const blocks = [...unindent(page).matchAll(/(\*\*Before\*\*\n\n)?```(?:ts|typescript)\n(.*?)\n```/gs)];
  return blocks.flatMap(([, before, code = '']) => {
    if (before !== undefined) return [];
    const pieces = code.split(/\n{2,}/);
    const missing = sources.map((source) => pieces.filter((piece) => !source.includes(piece)));
    return missing.toSorted((left, right) => left.length - right.length)[0] ?? pieces;
  });
}

/** The anchors that GitHub generates for a page's headings. */
export function anchorsOf(page: string): string[] {
  const counts = new Map<string, number>();
  return [...withoutCodeBlocks(page).matchAll(/^#{1,6} +(.+)$/gm)].map(([, heading = '']) => {
    const text = heading.replaceAll(/\[([^\]]*)\]\([^)]*\)/g, '$1').trim();
    const anchor = text
      .toLowerCase()
      .replaceAll(/[^\p{L}\p{N} _-]/gu, '')
      .replaceAll(' ', '-');
    const count = counts.get(anchor) ?? 0;
    counts.set(anchor, count + 1);
    return count === 0 ? anchor : `${anchor}-${count}`;
  });
}

/** The relative link targets of the page at `path` whose file or heading does not exist. */
export function brokenLinks(path: string, page: string): string[] {
  const prose = withoutCodeBlocks(page).replaceAll(/`[^`\n]*`/g, '');
  const targets = [...prose.matchAll(/\]\(([^)\s]+)|^\[[^\]]+\]: +(\S+)/gm)].map((match) => match[1] ?? match[2] ?? '');
  return targets.filter((target) => {
    if (/^[a-z]+:/i.test(target)) return false;
    const [file = '', anchor] = target.split('#');
    const linked = file === '' ? path : join(dirname(path), decodeURI(file));
    if (file !== '' && !existsSync(linked)) return true;
    if (anchor === undefined || !linked.endsWith('.md')) return false;
    return !anchorsOf(file === '' ? page : readFileSync(linked, 'utf8')).includes(anchor);
  });
}

/** The commit ids and paths into `../shared` on a page. A user has neither the repository's history nor that folder. */
export function checkoutReferences(page: string): string[] {
  const commitId = /(?<![\w#-])(?=\d*[a-f])(?=[a-f]*\d)[\da-f]{7,40}(?![\w-])/g;
  return [...page.matchAll(commitId), ...page.matchAll(/\.\.\/shared\b/g)].map(([text]) => text);
}
