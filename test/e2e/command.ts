import { spawn } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { expect } from '@jest/globals';
import { until } from '@trunkline/test-support';

const BIN = fileURLToPath(new URL('../../apps/cli/bin/trunkline.js', import.meta.url));
const TIMEOUT_MS = 60_000;

export interface CommandResult {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

export interface RunOptions {
  readonly input?: string;
  readonly onStart?: (child: ReturnType<typeof spawn>) => void;
  /** Called with all of stdout so far. */
  readonly heard?: (stdout: string, child: ReturnType<typeof spawn>) => void;
}

/** Runs each CLI command as a separate process, against the brokers named in `environment`. */
export class CommandLine {
  constructor(private readonly environment: () => Readonly<Record<string, string>>) {}

  run(args: readonly string[], { input = '', heard, onStart }: RunOptions = {}): Promise<CommandResult> {
    const { NODE_OPTIONS: _jestOptions, ...inherited } = process.env;
    const child = spawn(process.execPath, [BIN, ...args], { env: { ...inherited, ...this.environment() } });
    onStart?.(child);
    let [stdout, stderr] = ['', ''];
    child.stdout.on('data', (bytes: Buffer) => {
      stdout += bytes.toString();
      heard?.(stdout, child);
    });
    child.stderr.on('data', (bytes: Buffer) => (stderr += bytes.toString()));
    child.stdin.end(input);
    return new Promise((resolve) => child.once('close', (code) => resolve({ code, stdout, stderr })));
  }

  /** Runs a command that must succeed with `--output json`, and parses each line. */
  async values(...args: string[]): Promise<unknown[]> {
    const { code, stdout, stderr } = await this.run([...args, '--output', 'json']);
    if (code !== 0) throw new Error(`trunkline ${args.join(' ')} exited with ${code}: ${stderr}`);
    return stdout.split('\n').flatMap((line) => (line === '' ? [] : [JSON.parse(line) as unknown]));
  }

  /** Repeats a command until it prints the expected values, because services work asynchronously. */
  async eventually(args: readonly string[], expected: unknown): Promise<void> {
    await until(
      `trunkline ${args.join(' ')}`,
      async () => {
        expect(await this.values(...args)).toEqual(expected);
        return true;
      },
      TIMEOUT_MS,
    );
  }
}
