// The thread of the watchdog. It counts CPU time rather than elapsed time, so that a busy machine fails no program.
import { Session } from 'node:inspector';
import { parentPort, workerData } from 'node:worker_threads';

const CHECK_MS = 250;
const { heartbeats, cpuMsMax } = workerData;

function cpuMs() {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}

/** Reports where the main thread is, and ends the code that it is running. Its event loop then continues. */
function interrupt() {
  const session = new Session();
  session.connectToMainThread();
  session.once('Debugger.paused', ({ params }) => {
    parentPort.postMessage(params.callFrames.map(({ functionName }) => functionName || '<anonymous>'));
    session.post('Debugger.resume', { terminateOnResume: true }, () => session.disconnect());
  });
  session.post('Debugger.enable');
  session.post('Debugger.pause');
}

let [seen, sinceMs] = [0, cpuMs()];
setInterval(() => {
  const count = Atomics.load(heartbeats, 0);
  if (count !== seen) [seen, sinceMs] = [count, cpuMs()];
  else if (cpuMs() - sinceMs > cpuMsMax) {
    sinceMs = Infinity;
    interrupt();
  }
}, CHECK_MS);
