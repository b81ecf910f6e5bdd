// Prints each released API item that the current source breaks: `node test/upgrade/api/check.mjs [FILTER...]`.
// With filters it prints only the lines that contain one of them. The exit code is 1 if it printed anything.
import { readFileSync } from 'node:fs';
import { pathToFileURL } from 'node:url';
import {
  FIFTH_RELEASE,
  FIRST_RELEASE,
  FOURTH_RELEASE,
  REPOSITORY,
  SECOND_RELEASE,
  SEVENTH_RELEASE,
  EIGHTH_RELEASE,
  NINTH_RELEASE,
  SIXTH_RELEASE,
  SourceTree,
  THIRD_RELEASE,
} from '../release.mjs';
import { missingItems, programsOf } from './programs.mjs';
import { TypeGraph } from './type-graph.mjs';

/** Compares a `TypeGraph` with a snapshot (see snapshot.mjs) and returns one line for each break. */
export function breakingChanges(snapshot, graph) {
  return Object.entries(snapshot).flatMap(([entry, paths]) => {
    if (!graph.entries.has(entry)) return [`${entry}: the entry is missing`];
    const exports = graph.exportsOf(entry);
    return Object.entries(paths).flatMap(([path, tokens]) => {
      const [key, ...steps] = path.split('/').map(decodeURIComponent);
      if (!exports.has(key)) return steps.length === 0 ? [`${entry}: ${key} is not exported`] : [];
      let types = graph.flatten(exports.get(key).type);
      for (const step of steps) {
        // A missing member is reported once, on its owner's path.
        if (!step.startsWith('(') && !graph.members(types).has(step)) return [];
        types = graph.step(types, step);
      }
      return compare(graph, types, tokens.split(' ').filter(Boolean)).map((text) => `${entry}: ${path} ${text}`);
    });
  });
}

function compare(graph, types, tokens) {
  const members = graph.members(types);
  const literals = graph.literals(types);
  const required = new Set();
  const problems = [];
  for (const token of tokens) {
    if (token === '!') continue;
    if (token.startsWith("'")) {
      const text = decodeURIComponent(token.slice(1));
      const isAnyString = types.some(({ intrinsicName }) => intrinsicName === 'string');
      if (!isAnyString && !literals.includes(text)) problems.push(`lacks the value '${text}'`);
    } else if (token.startsWith('(')) {
      const count = Number(token.slice(1, -1));
      if (!(graph.arity(types)?.min <= count)) problems.push(`can no longer be called with ${count} argument(s)`);
    } else {
      const name = decodeURIComponent(token.replace(/\?$/, ''));
      if (!token.endsWith('?')) required.add(name);
      if (!members.has(name)) problems.push(`lacks the member ${name}`);
    }
  }
  if (tokens.includes('!')) {
    for (const [name, isRequired] of members) {
      if (isRequired && !required.has(name)) problems.push(`has a new required member ${name}`);
    }
  }
  return problems;
}

const readSnapshot = (name) => JSON.parse(readFileSync(new URL(`released/${name}.json`, import.meta.url), 'utf8'));

/** One line for each item of a release that the working tree breaks. */
async function checkReleases() {
  const graph = new TypeGraph(REPOSITORY);
  const lines = [
    FIRST_RELEASE,
    SECOND_RELEASE,
    THIRD_RELEASE,
    FOURTH_RELEASE,
    FIFTH_RELEASE,
    SIXTH_RELEASE,
    SEVENTH_RELEASE,
    EIGHTH_RELEASE,
    NINTH_RELEASE,
  ].flatMap((commit) => breakingChanges(readSnapshot(commit), graph).map((line) => `${commit}: ${line}`));
  const tree = SourceTree.current();
  try {
    const programs = await programsOf(tree);
    const missing = [
      SECOND_RELEASE,
      THIRD_RELEASE,
      FOURTH_RELEASE,
      FIFTH_RELEASE,
      SIXTH_RELEASE,
      SEVENTH_RELEASE,
      EIGHTH_RELEASE,
      NINTH_RELEASE,
    ].flatMap((commit) =>
      missingItems(readSnapshot(`${commit}-programs`), programs).map((line) => `${commit}: ${line}`),
    );
    return [...lines, ...missing];
  } finally {
    tree.close();
  }
}

if (import.meta.url === pathToFileURL(process.argv[1]).href) {
  const filters = process.argv.slice(2);
  const lines = (await checkReleases()).filter(
    (line) => filters.length === 0 || filters.some((filter) => line.includes(filter)),
  );
  for (const line of lines) console.log(line);
  process.exitCode = lines.length === 0 ? 0 : 1;
}
