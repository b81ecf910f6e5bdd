import { readFileSync, readdirSync } from 'node:fs';
import { join, relative } from 'node:path';
import { systemCode } from '@trunkline/kernel';

/** The files below `dir` whose bytes contain `text`, as relative paths. A server may delete files meanwhile. */
export function filesWith(dir: string, text: string): string[] {
  const holdsText = (path: string): boolean => {
    try {
      return readFileSync(path).includes(text);
    } catch (reason) {
      if (systemCode(reason) === 'ENOENT') return false;
      throw reason;
    }
  };
  return readdirSync(dir, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name))
    .filter(holdsText)
    .map((path) => relative(dir, path));
}
