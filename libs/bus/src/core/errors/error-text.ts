import { printable } from '@trunkline/kernel';
import { errorMessage, errorName, isError, propertyOf } from './thrown-value.js';

/** Characters of a stack trace, including its causes. */
export const STACK_LENGTH_MAX = 4_000;
const MESSAGE_LENGTH_MAX = 500;
const CAUSES_MAX = 4;

/** `Name: message` on one bounded line, safe to log. */
export function errorSummary(reason: unknown): string {
  const name = isError(reason) ? `${errorName(reason)}: ` : '';
  return printable(`${name}${errorMessage(reason)}`.replaceAll(/\r?\n/g, ' '), MESSAGE_LENGTH_MAX);
}

/** The stack trace of an error and its causes, bounded and safe to log. Undefined if the thrown value has none. */
export function errorStack(reason: unknown): string | undefined {
  const traces: string[] = [];
  for (let error = reason; traces.length <= CAUSES_MAX; error = propertyOf(error, 'cause')) {
    const stack = propertyOf(error, 'stack');
    if (typeof stack !== 'string') break;
    traces.push(traceOf(error, stack));
  }
  if (traces.length === 0) return undefined;
  const stack = traces.join('\nCaused by: ');
  return stack.length > STACK_LENGTH_MAX ? `${stack.slice(0, STACK_LENGTH_MAX - 1)}…` : stack;
}

/** The message is shortened to one line, so that it neither crowds out the frames nor passes for another log line. */
function traceOf(error: unknown, stack: string): string {
  const frames = stack.split('\n').filter((line) => /^\s+at /.test(line));
  return [errorSummary(error), ...frames.map((frame) => printable(frame, MESSAGE_LENGTH_MAX))].join('\n');
}
