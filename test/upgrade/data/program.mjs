import { execFile } from 'node:child_process';
import { promisify } from 'node:util';

/** Runs a bundled program in `cwd` with `input` as its JSON argument, and returns the JSON that it prints. */
export async function runProgram(script, input, cwd) {
  const options = { cwd, timeout: 150_000, killSignal: 'SIGKILL' };
  const { stdout } = await promisify(execFile)(process.execPath, [script, JSON.stringify(input)], options);
  return JSON.parse(stdout);
}
