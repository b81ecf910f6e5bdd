import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { childEnvironment } from './given.mjs';

export const IMAGE = process.env['TRUNKLINE_BUILT_IMAGE']!;
/** Part of the name of everything that a spec creates, so that it touches nothing else. */
export const RUN_NAME = `trunkline-test-${Date.now()}`;

export interface ShellOptions {
  readonly input?: string;
  readonly env?: Record<string, string>;
  readonly signal?: AbortSignal;
}

/** Runs a Bash script, and resolves with its trimmed stdout. Rejects with its output if any command fails. */
export function sh(script: string, { input = '', env, signal }: ShellOptions = {}): Promise<string> {
  const options = { env: { ...childEnvironment(), ...env }, signal, timeout: 480_000, maxBuffer: 2 ** 26 };
  return new Promise((resolve, reject) => {
    // Bash reads ~/.bashrc if its stdin is a socket, as here, and that file may export another KUBECONFIG.
    const child = execFile('bash', ['--norc', '-e', '-o', 'pipefail', '-c', script], options, (error, stdout) => {
      if (error) reject(new Error(`${error.message}\n${stdout}`));
      else resolve(stdout.trim());
    });
    child.stdin!.on('error', () => {}).end(input);
  });
}

export function succeeds(running: Promise<unknown>): Promise<boolean> {
  return running.then(
    () => true,
    () => false,
  );
}

/** The code block of docs/deployment.md that contains `text`. */
export function documented(text: string): string {
  const blocks = [...readFileSync('docs/deployment.md', 'utf8').matchAll(/^```\w+\n(.*?)^```/gms)];
  const block = blocks.find(([, code]) => code!.includes(text));
  if (block === undefined) throw new Error(`docs/deployment.md has no code block with "${text}"`);
  return block[1]!;
}

/** What `trunkline topics list` prints for a topic `orders` that has `count` records. */
export function ordersWith(count: number): RegExp {
  return new RegExp(`^orders .* ${count}$`, 'm');
}
