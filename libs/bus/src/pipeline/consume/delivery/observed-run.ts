import type { DeliveredMessage } from '../../../core/messages/message.js';
import type { BusObserver, HandledBy, ObservedRun } from '../../../core/monitoring/observer.js';
import type { DeliveryTracker } from '../delivery-tracker.js';

/** Runs a handler as `tracker.run` does, and reports its start and its end. A job that never starts is not reported. */
export async function runObserved(
  observer: BusObserver,
  { by, tracker }: { readonly by: HandledBy; readonly tracker?: DeliveryTracker | undefined },
  { payload, message }: { readonly payload: unknown; readonly message: DeliveredMessage },
  handle: () => unknown,
): Promise<boolean> {
  let run: ObservedRun | undefined;
  const begin = (): void => observer.started?.(by, (run = { payload, message, jobId: message.jobId }));
  const start = async (): Promise<true> => {
    begin();
    await handle();
    return true;
  };
  try {
    const isCompleted = await (tracker === undefined ? start() : tracker.run(message, start));
    // The handler did not run, because this attempt only stored the success of an earlier one. The observer still needs
    // a start before the completion.
    if (run === undefined && isCompleted) begin();
    if (run === undefined) return isCompleted;
    if (isCompleted) observer.completed?.(by, run, message.job?.result);
    else observer.failed?.(by, run, message.abortReason);
    return isCompleted;
  } catch (reason) {
    if (run !== undefined) observer.failed?.(by, run, reason);
    throw reason;
  }
}
