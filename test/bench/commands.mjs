// `npm run bench:commands -- [--against COMMIT] [--only ci]` times `npm ci` and `npm test` in fresh clones of HEAD and of
// an earlier commit. Each clone has empty caches for npm, Jest and Node, as on a new machine.
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { parseArgs } from 'node:util';
import { LAST_RELEASE, REPOSITORY, whyUnavailable } from '../upgrade/release.mjs';
import { Report } from './lib/report.mjs';

const COMMANDS = ['npm ci', 'npm test'];
/** Leaves a tenth for the spread between runs. */
const GOAL = { atMost: 1.1, aim: 1 };

const { against, only } = parseArgs({
  options: { against: { type: 'string', default: LAST_RELEASE }, only: { type: 'string' } },
}).values;
const problem = [undefined, 'ci'].includes(only) ? whyUnavailable(against) : `--only must be ci, got ${only}`;
if (problem !== undefined) {
  console.error(problem);
  process.exit(2);
}
const commands = only === undefined ? COMMANDS : ['npm ci'];
const git = (cwd, ...args) => execFileSync('git', args, { cwd, encoding: 'utf8' }).trim();

/** The environment of a user's shell: `npm run` puts this checkout's programs, Node included, on the PATH. */
function environmentIn(directory) {
  const folders = process.env.PATH.split(delimiter).filter((folder) => !folder.includes('node_modules'));
  const TMPDIR = join(directory, 'tmp');
  mkdirSync(TMPDIR);
  return { ...process.env, PATH: folders.join(delimiter), TMPDIR, npm_config_cache: join(directory, 'npm') };
}

/** The seconds that each command takes. */
function measure(commit) {
  const directory = mkdtempSync(join(tmpdir(), 'trunkline-'));
  try {
    const cwd = join(directory, 'clone');
    git(REPOSITORY, 'clone', '--quiet', '--shared', '--no-checkout', '.', cwd);
    git(cwd, 'checkout', '--quiet', '--detach', git(REPOSITORY, 'rev-parse', commit));
    const options = { cwd, env: environmentIn(directory), shell: true, encoding: 'utf8', maxBuffer: 2 ** 28 };
    return commands.map((command) => {
      const startedMs = performance.now();
      const { status, stdout, stderr } = spawnSync(command, options);
      const seconds = (performance.now() - startedMs) / 1_000;
      console.log(`${commit}: ${command}: ${seconds.toFixed(0)} s; ${stdout.trim().split('\n').at(-1)}`);
      if (status !== 0) {
        console.error(`${commit}: ${command} failed:\n${(stderr + stdout).slice(-4_000)}`);
        process.exitCode = 1;
      }
      return seconds;
    });
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

const [ours, earlier] = ['HEAD', against].map(measure);
const report = new Report();
for (const [index, name] of commands.entries())
  report.add({
    name,
    unit: 's',
    ours: ours[index],
    yardstickName: against,
    yardstick: earlier[index],
    goal: GOAL,
  });
