import type { BusObserver } from '@trunkline/bus';
import { withIsolatedContext } from '@trunkline/platform';

const runIsolated = withIsolatedContext((run: () => Promise<void>) => run());

/**
 * An observer that runs each batch in a clean async context. The bus starts a batch from the context of the message
 * that filled it or that set its timer. It must be the first observer.
 */
export const ISOLATED_BATCHES: Partial<BusObserver> = {
  batch: (_by, _messages, run) => runIsolated(run),
};
