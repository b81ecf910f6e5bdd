import { createInterface } from 'node:readline/promises';
import { CliError } from './errors.js';
import type { Host } from './host.js';

/** Resolves when the user confirms. Throws CliError if the user declines or there is no terminal. */
export async function confirm(action: string, host: Host, signal: AbortSignal): Promise<void> {
  const { stdin: input, stderr: output } = host;
  if (!input.isTTY || !output.isTTY) {
    throw new CliError(`this would ${action}; there is no terminal to confirm it, so pass --yes`);
  }
  const terminal = createInterface({ input, output });
  // While readline is active, Ctrl-C arrives as a key press and not as a signal.
  terminal.once('SIGINT', () => process.kill(process.pid, 'SIGINT'));
  try {
    const answer = await terminal.question(`This will ${action}. Continue? [y/N] `, { signal });
    if (!/^\s*y(es)?\s*$/i.test(answer)) throw new CliError('nothing was changed');
  } finally {
    terminal.close();
  }
}
