import { createInterface } from 'node:readline/promises';
import { Fault } from './fault.js';
import type { Host } from './host.js';

/** Resolves when somebody at the terminal says yes. Throws Fault for no, and where there is no terminal. */
export async function confirm(what: string, host: Host, signal: AbortSignal): Promise<void> {
  const { stdin: input, stderr: output } = host;
  if (!input.isTTY || !output.isTTY) {
    throw new Fault(`this would ${what}; there is no terminal to confirm it, so pass --yes`);
  }
  const terminal = createInterface({ input, output });
  // While a line is read, Ctrl-C comes as a key.
  terminal.once('SIGINT', () => process.kill(process.pid, 'SIGINT'));
  try {
    const answer = await terminal.question(`This will ${what}. Continue? [y/N] `, { signal });
    if (!/^\s*y(es)?\s*$/i.test(answer)) throw new Fault('nothing was changed');
  } finally {
    terminal.close();
  }
}
