// Runs the README's `npm start` until the demo has sent its e-mails and is ready, and then stops it.
import { spawn, spawnSync } from 'node:child_process';
import { createInterface } from 'node:readline';

const TIMEOUT_MS = 300_000;
const isWindows = process.platform === 'win32';

const npm = spawn('npm start', { shell: true, detached: !isWindows, stdio: ['ignore', 'pipe', 'inherit'] });
let isReady = false;

/** Stops npm and the processes that it has started. @returns {void} */
function stop() {
  if (isWindows) spawnSync('taskkill', ['/pid', String(npm.pid), '/t', '/f']);
  else process.kill(-Number(npm.pid), 'SIGTERM');
}

setTimeout(stop, TIMEOUT_MS).unref();
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, stop);
for await (const line of createInterface(npm.stdout)) {
  console.log(line);
  if (isReady || !line.startsWith('ready')) continue;
  isReady = true;
  stop();
}
if (!isReady) console.log('failed: npm start did not become ready');
process.exitCode = isReady ? 0 : 1;
