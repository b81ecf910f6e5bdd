import type { BusObserver } from '@trunkline/bus';
import { withIsolatedContext } from '@trunkline/platform';

const runIsolated = withIsolatedContext((run: () => Promise<void>) => run());

/**
 * Returns an observer that runs each batch in a clean async context. The bus starts a batch from the context of the message
 * that filled it or that set its timer. `inner` observes the batch inside the clean context.
 */
export function withIsolatedBatches(inner: BusObserver | undefined): BusObserver {
  return {
    batch: (by, messages, run) => runIsolated(() => inner?.batch(by, messages, run) ?? run()),
    retried: (...args) => inner?.retried(...args),
    repeated: (...args) => inner?.repeated?.(...args),
    deadLettered: (...args) => inner?.deadLettered(...args),
    lateReply: (frame) => inner?.lateReply(frame),
  };
}
