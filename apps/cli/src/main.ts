import { CommanderError } from 'commander';
import type { Host } from './core/host.js';
import { createProgram } from './program.js';

const EXIT_USAGE = 2;

/** Runs the command line and exits with 0, with 1 if the command failed, or with 2 for a usage error. */
export async function main(): Promise<void> {
  setInterval(() => {}, 60_000); // The timers of the libs do not keep the process alive.
  const exitCode = await run(process.argv.slice(2), process);
  // A pipe may still hold buffered output.
  process.stdout.write('', () => process.exit(exitCode));
}

/** Runs one command and resolves with its exit code. */
export async function run(args: readonly string[], host: Host): Promise<number> {
  try {
    await createProgram(host).parseAsync(args, { from: 'user' });
    return Number(host.exitCode ?? 0);
  } catch (reason) {
    // Commander has printed the error, the help or the version already.
    if (reason instanceof CommanderError) return reason.exitCode === 0 ? 0 : EXIT_USAGE;
    const { describeFailure } = await import('./core/errors.js');
    const { text, exitCode } = describeFailure(reason);
    host.stderr.write(`trunkline: ${text}\n`);
    return exitCode;
  }
}
