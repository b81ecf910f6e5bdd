// Runs the fuzzer: npm run test:fuzz -- [--seed N] [--seconds N | --inputs N] [--target NAME] [--rounds N]
// A round is one target with one seed. Rounds run in a child process, so that a crash or a hang is a result.
import { fork } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { SourceTree } from '../upgrade/release.mjs';

const HEAP_MB = 256;
const HANG_MS = 60_000;
const FAILURES_MAX = 10;

/** Each target's share of `--inputs`. With `--seconds`, the targets get equal CPU time instead. */
const SHARES = {
  messages: 0.35,
  batches: 0.04,
  'group-metadata': 0.6,
  login: 0.002,
  requests: 0.005,
  'node-requests': 0.0014,
  push: 0.001,
  jobs: 0.001,
  calls: 0.002,
  sessions: 0.0003,
  client: 0.0003,
};

const text = { type: 'string' };
const { values } = parseArgs({ options: { seed: text, seconds: text, inputs: text, target: text, rounds: text } });

function usageError(message) {
  console.error(message);
  process.exit(2);
}

function integer(name, fallback) {
  if (values[name] === undefined) return fallback;
  return /^\d+$/.test(values[name]) ? Number(values[name]) : usageError(`--${name} must be a non-negative integer`);
}

const [seed, inputs, rounds] = [integer('seed', randomInt(2 ** 30)), integer('inputs'), integer('rounds')];
const cpuMsMax = 1000 * integer('seconds', 10);
const names = values.target?.split(',') ?? Object.keys(SHARES);
if (!names.every((name) => Object.hasOwn(SHARES, name))) usageError(`--target takes ${Object.keys(SHARES).join(', ')}`);
const allShares = names.reduce((sum, name) => sum + SHARES[name], 0);

function isDone(total) {
  if (rounds !== undefined) return total.rounds >= rounds;
  if (inputs !== undefined) return total.inputs >= (inputs * SHARES[total.name]) / allShares;
  return total.rounds > 0 && total.cpuMs >= cpuMsMax / names.length;
}

const tree = SourceTree.current();
let child;
process.once('exit', () => (child?.kill('SIGKILL'), tree.close()));
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1));
const worker = await tree.bundle(fileURLToPath(new URL('worker.ts', import.meta.url)));

/** A process is replaced after a failure, because the round may have left work running in it. */
function runRound(round) {
  const running = (child ??= fork(worker, { execArgv: [`--max-old-space-size=${HEAP_MB}`] }));
  return new Promise((resolve) => {
    const finish = (result) => {
      clearTimeout(timer);
      running.removeAllListeners('exit').removeAllListeners('message');
      if (result.failure !== undefined) [child] = [undefined, running.kill('SIGKILL')];
      resolve({ inputs: 0, cpuMs: 0, rssBytes: 0, ...result });
    };
    const timer = setTimeout(() => finish({ failure: `the round did not finish in ${HANG_MS} ms` }), HANG_MS);
    running.once('exit', (code, signal) => finish({ failure: `the process exited with ${signal ?? code}` }));
    running.once('message', finish).send(round);
  });
}

console.log(`fuzzing with --seed ${seed}`);
let [passed, failed] = [0, 0];
for (const name of names) {
  const total = { name, rounds: 0, inputs: 0, cpuMs: 0, rssBytes: 0, failures: 0 };
  while (!isDone(total) && total.failures < FAILURES_MAX) {
    const roundSeed = seed + total.rounds++;
    const result = await runRound({ target: name, seed: roundSeed });
    total.inputs += result.inputs;
    total.cpuMs += result.cpuMs;
    total.rssBytes = Math.max(total.rssBytes, result.rssBytes);
    if (result.failure === undefined) continue;
    total.failures += 1;
    console.log(`FAILED npm run test:fuzz -- --target ${name} --seed ${roundSeed} --rounds 1\n${result.failure}`);
  }
  const cost = `${(total.cpuMs / 1000).toFixed(1)} s of CPU, ${Math.round(total.rssBytes / 2 ** 20)} MiB resident`;
  console.log(`${name}: ${total.inputs} inputs in ${total.rounds} rounds, ${cost}`);
  if (total.failures === 0) passed += 1;
  else failed += 1;
}
console.log(`${passed} passed, ${failed} failed`);
process.exit(failed === 0 ? 0 : 1);
