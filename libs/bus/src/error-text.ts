import { printable } from '@trunkline/kernel';

/** Characters of a stack trace, including its causes. */
export const STACK_LENGTH_MAX = 4_000;
const MESSAGE_LENGTH_MAX = 500;
const CAUSES_MAX = 4;

/** The message of an error, or any other thrown value as a string. Never throws. */
export function errorMessage(reason: unknown): string {
  try {
    return reason instanceof Error ? String(reason.message) : String(reason);
  } catch {
    return `[${typeof reason}]`; // For example an object without a prototype.
  }
}

/** `Name: message` on one bounded line, safe to log. */
export function errorSummary(reason: unknown): string {
  const name = reason instanceof Error ? `${reason.name}: ` : '';
  return printable(`${name}${errorMessage(reason)}`.replaceAll(/\r?\n/g, ' '), MESSAGE_LENGTH_MAX);
}

/** The stack trace of an error and its causes, bounded and safe to log. Undefined if the thrown value has none. */
export function errorStack(reason: unknown): string | undefined {
  if (!hasStack(reason)) return undefined;
  const traces = [traceOf(reason)];
  for (let { cause } = reason; hasStack(cause) && traces.length <= CAUSES_MAX; cause = cause.cause) {
    traces.push(traceOf(cause));
  }
  const stack = traces.join('\nCaused by: ');
  return stack.length > STACK_LENGTH_MAX ? `${stack.slice(0, STACK_LENGTH_MAX - 1)}…` : stack;
}

interface WithStack {
  readonly stack: string;
  readonly cause?: unknown;
}

/** Not `instanceof Error`: errors from another realm have a stack too. */
function hasStack(reason: unknown): reason is WithStack {
  return typeof reason === 'object' && reason !== null && 'stack' in reason && typeof reason.stack === 'string';
}

/** The message is shortened to one line, so that it neither crowds out the frames nor passes for another log line. */
function traceOf(error: WithStack): string {
  const frames = error.stack.split('\n').filter((line) => /^\s+at /.test(line));
  return [errorSummary(error), ...frames.map((frame) => printable(frame, MESSAGE_LENGTH_MAX))].join('\n');
}
