import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
/** Only a hung script takes this long. */
const TIMEOUT_MS = 240_000;

/** Runs a Node script from the repository root and resolves with its stdout. Rejects with its output if it fails. */
export function runScript(args, env = {}) {
  return new Promise((resolve, reject) => {
    const options = { cwd: ROOT, env: { ...process.env, ...env }, timeout: TIMEOUT_MS };
    const stop = () => child.kill('SIGTERM');
    const child = execFile(process.execPath, args, options, (error, stdout, stderr) => {
      process.off('exit', stop);
      if (error === null) return resolve(stdout);
      reject(new Error(`node ${args.join(' ')} exited with ${error.code ?? error.signal}\n${stdout}${stderr}`));
    });
    process.once('exit', stop);
  });
}
