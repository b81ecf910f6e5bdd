import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { waitFor } from './wait.mjs';

/** Starts a sample service of a source tree, and adds what stops it to `cleanups`. */
export async function runSample(tree, name, settings, cleanups) {
  cleanups.push(() => tree.close());
  const child = spawn(process.execPath, [await tree.bundleSample(name)], { env: { ...process.env, ...settings } });
  const exited = once(child, 'exit');
  const kill = (signal = 'SIGKILL') => (child.kill(signal), exited);
  cleanups.push(kill);
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text));
  await waitFor('the sample to start', () => /^ready \S+\n/m.test(output) || child.exitCode !== null);
  const origin = /^ready (\S+)/m.exec(output)?.[1];
  if (origin === undefined) throw new Error(`the ${name} sample did not start: ${output}`);
  return { origin, kill, output: () => output };
}
