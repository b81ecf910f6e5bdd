// A broker with a given heap, which can be restarted on its data and reports the stalls of its event loop.
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { nowMs } from './measure.mjs';
import { freePort, tempDirectory, waitForPort } from './servers.mjs';

const PROGRAM = fileURLToPath(new URL('../../../apps/broker/bin/trunkline-broker.js', import.meta.url));
const PROBE = new URL('stall-probe.mjs', import.meta.url).href;

/** Calls `measure` with `{ port, restart, takeStallMs }`. A restart follows a kill. */
export async function withProbedBroker({ heapMb, settings = {} }, measure) {
  const [port, dir] = [await freePort(), tempDirectory('broker')];
  const set = Object.entries({ 'http.listener': 'off', ...settings }).flatMap((entry) => ['--set', entry.join('=')]);
  const argv = ['start', '--listeners', `PLAINTEXT://127.0.0.1:${port}`, '--data-dir', dir, ...set];
  let child;
  const hasExited = () => (child.exitCode ?? child.signalCode) !== null;
  const start = () => {
    const execArgv = [`--max-old-space-size=${heapMb}`, '--import', PROBE];
    child = fork(PROGRAM, argv, { execArgv, stdio: ['ignore', 'ignore', 'ignore', 'ipc'] });
    return waitForPort(port, nowMs(), hasExited);
  };
  const restart = async () => {
    if (hasExited()) throw new Error('the broker has died');
    child.kill('SIGKILL');
    await once(child, 'exit');
    await start();
  };
  const takeStallMs = async () => {
    child.send('stall');
    return (await once(child, 'message'))[0];
  };
  const cleanUp = () => {
    child.kill('SIGKILL');
    rmSync(dir, { recursive: true, force: true, maxRetries: 5 });
  };
  process.once('exit', cleanUp);
  try {
    await start();
    return await measure({ port, restart, takeStallMs });
  } finally {
    process.off('exit', cleanUp);
    cleanUp();
  }
}
