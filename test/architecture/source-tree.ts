import { existsSync, readFileSync, readdirSync } from 'node:fs';
import { join, relative, sep } from 'node:path';
import { fileURLToPath } from 'node:url';

const rootDir = fileURLToPath(new URL('../..', import.meta.url));

/** File contents by `/`-separated path from the repository root. */
export type SourceTree = ReadonlyMap<string, string>;

const SKIPPED = new Set(['dist', 'node_modules', 'gen', '.git']);
const FOLDERS = ['libs', 'apps', 'test'];

/** Reads all TypeScript files except generated ones, and the package.json and tsconfig.json of each package. */
export function readSourceTree(): SourceTree {
  const tree = new Map<string, string>();
  const walk = (folder: string): void => {
    for (const entry of readdirSync(folder, { withFileTypes: true })) {
      const path = join(folder, entry.name);
      if (entry.isDirectory() && !SKIPPED.has(entry.name)) walk(path);
      else if (entry.isFile() && isKept(entry.name))
        tree.set(relative(rootDir, path).replaceAll(sep, '/'), readFileSync(path, 'utf8'));
    }
  };
  for (const folder of FOLDERS) if (existsSync(join(rootDir, folder))) walk(join(rootDir, folder));
  return tree;
}

export function isTypeScript(path: string): boolean {
  return /\.tsx?$/.test(path);
}

function isKept(name: string): boolean {
  return (isTypeScript(name) && !name.endsWith('.d.ts')) || name === 'package.json' || name === 'tsconfig.json';
}

/** The package that a file belongs to. */
export interface PackageLocation {
  readonly kind: 'libs' | 'apps';
  /** The package's folder name. */
  readonly name: string;
  /** Whether the file is shipped source, as opposed to a spec or a fixture. */
  readonly isShipped: boolean;
}

/** Returns the package of a file, or undefined if the file is outside libs/ and apps/. */
export function packageOf(path: string): PackageLocation | undefined {
  const [kind, name, folder] = path.split('/');
  if ((kind !== 'libs' && kind !== 'apps') || name === undefined) return undefined;
  return { kind, name, isShipped: folder === 'src' && !path.endsWith('.spec.ts') };
}
