// `npm run parts` runs parts of parts.mjs. They run one at a time, because many have real timeouts that a busy machine
// would miss.
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { changedSpecs, partsForChanges } from './changed-specs.mjs';
import { acquireLock } from './lock.mjs';
import { GATE, NIGHTLY, PARTS, RELEASE } from './parts.mjs';
import { extendPath, install } from './programs.mjs';
import { outcomeOf, summarize } from './results.mjs';
import { runPart } from './run-part.mjs';

/** @import { Part } from './parts.mjs' */
/** @import { Result } from './results.mjs' */

const FOLDER = '.checks';
const SETS = new Map(Object.entries({ gate: GATE, release: RELEASE, nightly: NIGHTLY, all: PARTS }));
const namesOf = (parts) => parts.map(({ name }) => name);
const USAGE = `Usage: npm run parts -- [OPTION...] NAME...

  --install  first install the missing programs, with apt-get and micromamba
  --resume   skip the parts whose last run passed
  --list     print the parts as JSON, with their commands and programs

NAME is a part, or one of these sets:

gate: ${namesOf(GATE).join(', ')}
release: the gate, the specs that have changed since the last release, and ${namesOf(RELEASE.filter((part) => !GATE.includes(part))).join(', ')}
nightly: ${namesOf(NIGHTLY).join(', ')}
all: gate and nightly`;

const options = optionsOrExit();
if (options.list) console.log(JSON.stringify(options.parts, undefined, 2));
else await runAll(options);

/** @returns {{ parts: Part[], install?: boolean, resume?: boolean, list?: boolean }} */
function optionsOrExit() {
  try {
    const flag = { type: 'boolean' };
    const flags = { install: flag, resume: flag, list: flag };
    const { values, positionals } = parseArgs({ allowPositionals: true, options: flags });
    if (positionals.length === 0) throw new Error('name a part or a set');
    const parts = positionals.flatMap((name) => {
      const found = SETS.get(name) ?? PARTS.find((part) => part.name === name);
      if (found === undefined) throw new Error(`unknown part "${name}"`);
      return found;
    });
    if (positionals.includes('release')) parts.push(...partsForChanges(changedSpecs()));
    return { ...values, parts: [...new Set(parts)] };
  } catch (error) {
    console.error(`${error.message}\n\n${USAGE}`);
    return process.exit(2);
  }
}

/** @type {(options: ReturnType<typeof optionsOrExit>) => Promise<void>} */
async function runAll({ parts, install: shouldInstall, resume }) {
  await acquireLock().catch((error) => {
    console.error(`could not take the lock: ${error.message}`);
    process.exit(2);
  });
  extendPath();
  if (shouldInstall) install(parts.flatMap(({ programs = [] }) => programs));
  mkdirSync(FOLDER, { recursive: true });
  // Otherwise resuming this run would accept the results of an older one.
  if (!resume) for (const { name } of parts) rmSync(`${FOLDER}/${name}.json`, { force: true });
  const interruption = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => interruption.abort());

  const results = [];
  for (const part of parts) {
    if (!interruption.signal.aborted) results.push(earlierPass(part) ?? (await runAndSave(part, interruption.signal)));
  }
  const otherParts = namesOf(PARTS).filter((name) => !namesOf(results).includes(name));
  console.log(summarize(results, otherParts));
  process.exitCode = interruption.signal.aborted || results.some(({ failed }) => failed > 0) ? 1 : 0;
}

/** @type {(part: Part) => Result | undefined} */
function earlierPass({ name }) {
  const path = `${FOLDER}/${name}.json`;
  const result = existsSync(path) ? JSON.parse(readFileSync(path, 'utf8')) : undefined;
  return result?.failed === 0 ? { ...result, isEarlier: true } : undefined;
}

/** @type {(part: Part, interrupted: AbortSignal) => Promise<Result>} */
async function runAndSave(part, interrupted) {
  const { name, command } = part;
  console.log(`\n=== ${name}: ${command}`);
  const commit = String(spawnSync('git', ['describe', '--always', '--dirty']).stdout ?? '').trim();
  const startedMs = performance.now();
  const path = `${FOLDER}/${name}`;
  const outcome = await runPart(part, `${path}.log`, interrupted).catch((error) => outcomeOf('', error.message));
  const result = { name, commit, seconds: Math.round((performance.now() - startedMs) / 1_000), ...outcome };
  writeFileSync(`${path}.tmp`, JSON.stringify(result));
  renameSync(`${path}.tmp`, `${path}.json`);
  console.log(`=== ${name} ${result.failed === 0 ? 'passed' : 'failed'} in ${result.seconds} s`);
  return result;
}
