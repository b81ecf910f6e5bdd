import { TrunklineError } from './error.js';

/**
 * Lets go of the stack frames of an error. Until `stack` is first read, V8 keeps the functions on the stack alive, and
 * with them every payload in their closures, for as long as the caller holds the error.
 */
export function releaseStackFrames(reason: unknown): void {
  if (reason instanceof TrunklineError) void reason.stack;
}
