import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { describeMissing, isMissing } from './programs.mjs';
import { outcomeOf } from './results.mjs';
import { specFilesOf } from './spec-files.mjs';

/** The time for a part to stop its servers after SIGTERM. */
const STOP_MS = 10_000;
/** Descriptor 3 closes if the runner is killed. The part must stop then, because the lock no longer protects it. */
const STOP_WITH_RUNNER = '{ read -r line <&3; kill 0; } & exec 3<&-';

/**
 * Runs a part, and copies its output to the console and to `logPath`.
 *
 * @param {import('./parts.mjs').Part} part
 * @param {string} logPath
 * @param {AbortSignal} interrupted
 * @returns {Promise<import('./results.mjs').Outcome>}
 */
export async function runPart(part, logPath, interrupted) {
  const { command, specs, programs = [], timeoutMinutes = 60 } = part;
  writeFileSync(logPath, '');
  const missing = programs.filter(isMissing).map(describeMissing);
  if (missing.length > 0) return outcomeOf(missing.join('\n'), 'did not run; --install installs its programs');
  const files = part.files ?? (specs && specFilesOf(part));
  if (files?.length === 0) return outcomeOf('', `no spec file matches ${specs.join(', ')}`);

  const script = `${STOP_WITH_RUNNER}; ${command}`;
  const args = files === undefined ? [script] : [`${script} --runTestsByPath "$@"`, 'sh', ...files];
  // With CI, the specs rewrite no snapshot or table. The process group lets a signal reach the part's servers too.
  const env = { ...process.env, CI: 'true', NO_COLOR: '1' };
  const child = spawn('sh', ['-c', ...args], { env, detached: true, stdio: ['ignore', 'pipe', 'pipe', 'pipe'] });
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (chunk) => {
      process.stdout.write(chunk);
      appendFileSync(logPath, chunk);
    });
  }
  const error = await supervise(child, timeoutMinutes, interrupted);
  return outcomeOf(readFileSync(logPath, 'utf8'), error);
}

/**
 * Waits for a process, and then stops what is left of its group.
 *
 * @param {import('node:child_process').ChildProcess} child
 * @param {number} timeoutMinutes
 * @param {AbortSignal} interrupted
 * @returns {Promise<string | undefined>} Why it did not succeed.
 */
async function supervise(child, timeoutMinutes, interrupted) {
  const closed = new Promise((resolve) => child.once('close', resolve));
  const exited = once(child, 'exit', { signal: interrupted }).then(
    ([status, signal]) => (status === 0 ? undefined : `exited with ${signal ?? status}`),
    (error) => (interrupted.aborted ? 'was interrupted' : error.message),
  );
  const timedOut = sleep(timeoutMinutes * 60_000, `timed out after ${timeoutMinutes} minutes`, { ref: false });
  const error = await Promise.race([exited, timedOut]);
  signalGroup(child, 'SIGTERM');
  await Promise.race([closed, sleep(STOP_MS, undefined, { ref: false })]);
  signalGroup(child, 'SIGKILL');
  for (const stream of child.stdio) stream?.destroy();
  return error;
}

/** @type {(child: import('node:child_process').ChildProcess, signal: NodeJS.Signals) => void} */
function signalGroup({ pid }, signal) {
  try {
    if (pid !== undefined) process.kill(-pid, signal);
  } catch (error) {
    // The group is empty. macOS reports EPERM while it has only zombies.
    if (error.code !== 'ESRCH' && error.code !== 'EPERM') throw error;
  }
}
