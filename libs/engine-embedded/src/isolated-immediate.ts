import { withIsolatedContext } from '@trunkline/platform';

const runIsolated = withIsolatedContext((run: () => void) => run());

/**
 * Like `setImmediate`, but in a clean async context. An in-process link must not pass its writer's context on: a
 * waiting fetch or a timer of the broker would keep it, and with it a finished request and its handler.
 */
export function isolatedImmediate(run: () => void): void {
  setImmediate(runIsolated, run);
}
