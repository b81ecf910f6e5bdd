// `npm run test:fleet` runs an ordinary day of several Nest services on each system. See README.md.
import { cpSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { SourceTree } from '../upgrade/release.mjs';
import { check } from './checker.mjs';
import { runDay } from './day.mjs';
import { parseOptions } from './options.mjs';
import { SYSTEMS } from './systems.mjs';

const MAX_EXAMPLES = 3;

const { days, seed, isShort, commit, logs } = optionsOrExit();
const scratch = mkdtempSync(join(tmpdir(), 'trunkline-fleet-'));
const tree = commit === undefined ? SourceTree.current() : SourceTree.released(commit);
process.setMaxListeners(0); // Each child process has an 'exit' handler that kills it.
for (const [signal, code] of Object.entries({ SIGINT: 130, SIGTERM: 143 })) process.on(signal, () => exit(code));

try {
  console.log(`seed ${seed}`);
  const programs = await bundlePrograms();
  const verdicts = await Promise.all(days.map((day) => judgeDay(day, programs)));
  const passed = verdicts.filter(Boolean).length;
  console.log(`${passed} passed, ${days.length - passed} failed`);
  exit(passed === days.length ? 0 : 1);
} catch (error) {
  console.error(error);
  exit(1);
}

function optionsOrExit() {
  try {
    return parseOptions();
  } catch (error) {
    console.error(error.message);
    return process.exit(2);
  }
}

function exit(code) {
  // Registered last, so that the files are removed after the child processes have been killed.
  process.once('exit', () => {
    tree.close();
    rmSync(scratch, { recursive: true, force: true, maxRetries: 5 });
  });
  process.exit(code);
}

async function bundlePrograms() {
  const programs = { broker: await tree.bundleBroker() };
  for (const { library } of days.map(({ name }) => SYSTEMS[name])) {
    programs[library] ??= await tree.bundle(join(import.meta.dirname, `service/${library}.mjs`));
  }
  return programs;
}

/** Runs a day, prints its results and returns whether it passed. A peer's day only has to reach its end. */
async function judgeDay({ name, hasKills }, programs) {
  const title = `${name}-${hasKills ? 'with' : 'without'}-kills`;
  const system = SYSTEMS[name];
  const directory = join(scratch, title);
  mkdirSync(directory);
  const hasTransport = commit === undefined; // The releases up to 0.3.0 lack `replaces`.
  const events = await runDay({ system, programs, directory, seed, hasKills, isShort, hasTransport });
  if (logs !== undefined) cpSync(join(directory, 'events.jsonl'), join(logs, `${title}-${seed}.jsonl`));

  const { counts, problems } = check(events, { hasKills, isPeer: system.isPeer, ...system.exceptions });
  const seconds = Math.round((events.at(-1).at - events[0].at) / 1e6);
  const figures = Object.entries(counts).map(([what, count]) => `${count} ${what}`);
  console.log(`${title}, ${seconds} s: ${figures.join(', ')}`);
  const judged = system.isPeer ? { errors: problems.errors } : problems;
  const broken = Object.entries(judged).filter(([, found]) => found.length > 0);
  for (const [rule, found] of broken) {
    console.log(`failed: ${title}, seed ${seed}: ${rule}: ${found.slice(0, MAX_EXAMPLES).join('; ')}`);
  }
  return broken.length === 0;
}
