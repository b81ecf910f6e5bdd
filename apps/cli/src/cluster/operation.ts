import { setTimeout as sleep } from 'node:timers/promises';
import type { Admin } from '@trunkline/kafka-client';
import type { Session } from '../core/session.js';

/** A request to a silent node is given up after this time, and retried on another one. */
const REQUEST_TIMEOUT_MS = 10_000;
const POLL_MS = 250;
/** Without a terminal, progress is printed at most this often, so that logs stay short. */
const LOG_INTERVAL_MS = 5_000;
const MAX_LISTED_NAMES = 5;
const CLEAR_LINE = '\r\u001B[2K';

/** A long-running command on a cluster: its admin client, and its progress display on stderr. */
export class Operation {
  #shown: { readonly text: string; readonly atMs: number } | undefined;

  private constructor(
    readonly session: Session,
    readonly admin: Admin,
  ) {}

  static async start(session: Session): Promise<Operation> {
    const client = await session.client();
    return new Operation(session, client.admin({ timeoutMs: session.timeoutMs, requestTimeoutMs: REQUEST_TIMEOUT_MS }));
  }

  /** Shows the current state of a step. On a terminal it replaces the previous state. */
  progress(text: string): void {
    const { stderr } = this.session.host;
    const atMs = performance.now();
    const shown = this.#shown;
    if (text === shown?.text || (!stderr.isTTY && shown !== undefined && atMs - shown.atMs < LOG_INTERVAL_MS)) return;
    this.#shown = { text, atMs };
    // A line that wraps could not be replaced.
    const columns = Number(Reflect.get(stderr, 'columns')) || 80;
    stderr.write(stderr.isTTY ? `${CLEAR_LINE}${text.slice(0, columns - 1)}` : `${text}\n`);
  }

  /** Prints a line that stays. */
  note(text: string): void {
    this.endProgress();
    this.session.print.note(text);
  }

  endProgress(): void {
    const { stderr } = this.session.host;
    if (stderr.isTTY && this.#shown !== undefined) stderr.write(CLEAR_LINE);
    this.#shown = undefined;
  }

  /** Waits between two polls. Rejects if the command is interrupted. */
  async nextPoll(delayMs = POLL_MS): Promise<void> {
    await sleep(delayMs, undefined, { signal: this.session.signal });
  }
}

/** Formats a count with its noun: `1 partition`, `2 partitions`. */
export function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`;
}

/** Formats the first few names, and counts the others. */
export function listed(names: readonly string[]): string {
  const more = names.length > MAX_LISTED_NAMES ? ` and ${names.length - MAX_LISTED_NAMES} more` : '';
  return names.slice(0, MAX_LISTED_NAMES).join(', ') + more;
}
