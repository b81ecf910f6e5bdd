// A spec's path decides its Jest project.
import { globSync } from 'node:fs';
import { posix, relative, sep } from 'node:path';

const SPEC = '*.spec.{ts,mjs}';
/** The project `package` copies this folder into the apps that it generates, and runs their tests. */
export const GENERATED_APP = 'test/package/app';

/** A spec belongs to the first project that matches it. */
const PATHS = {
  clusters: `test/{*/clusters,e2e/cluster,e2e/operations,e2e/power-cut}/**/${SPEC}`,
  e2e: `test/e2e/**/${SPEC}`,
  console: `test/console/**/${SPEC}`,
  package: `test/package/**/${SPEC}`,
  platforms: `test/platforms/**/${SPEC}`,
  streams: `test/streams/**/${SPEC}`,
  types: `test/types/**/${SPEC}`,
  upgrade: `test/upgrade/**/${SPEC}`,
  windows: `test/windows/**/${SPEC}`,
  engines: `test/{*/engines,*/client,wire/clients,wire/differential}/**/${SPEC}`,
  slow: '{libs,apps,test}/**/*.slow.spec.{ts,mjs}',
  unit: `{libs,apps,test}/**/${SPEC}`,
};

/** @type {(file: string) => string | undefined} */
export function projectOf(file) {
  return Object.keys(PATHS).find((project) => posix.matchesGlob(file, PATHS[project]));
}

/** Jest's `testMatch` for the specs of some projects. @type {(...projects: string[]) => string[]} */
export function testMatchOf(...projects) {
  // <rootDir> works neither in a negated glob nor, on Windows, before a brace.
  const globs = Object.entries(PATHS).map(([name, glob]) => `${projects.includes(name) ? '' : '!'}**/${glob}`);
  // In Jest, the last glob that matches decides.
  return [...globs.toReversed(), `!**/${GENERATED_APP}/**`];
}

/** All specs, relative to the root and with forward slashes. @returns {string[]} */
export function listSpecs() {
  return globSync(PATHS.unit, { exclude: (path) => /\b(node_modules|dist)$/.test(path) })
    .map((file) => file.replaceAll(sep, '/'))
    .filter((file) => !file.startsWith(`${GENERATED_APP}/`));
}

/** As in Jest, a pattern is a path or a regular expression. @type {(patterns: string[]) => string[]} */
export function specsMatching(patterns) {
  const expressions = patterns.map((pattern) => {
    const path = relative('.', pattern).replaceAll(sep, '/');
    if (path.startsWith('../')) return new RegExp(pattern.replace(/^\//, '(?:^|/)'), 'i'); // Such as `/redis/`.
    return new RegExp(pattern.endsWith('/') ? `${path}/` : path, 'i');
  });
  return listSpecs().filter((file) => expressions.some((expression) => expression.test(file)));
}
