import { Bus, type SendInterceptor } from '@trunkline/bus';
import { type BusEngine, wrapEngine } from '@trunkline/bus/engine';
import { nodeRandom } from '@trunkline/platform';
import type { ConsoleContext } from '../core/context.js';

/**
 * Runs `use` with a bus of its own on the console's engine. A bus remembers and announces every contract that it sends
 * to, so contracts rebuilt from announcements must never reach the bus of the application that hosts the console.
 */
export async function withSendingBus<T>(
  { engine, clock, logger, sharedTopicPrefix }: ConsoleContext,
  interceptor: SendInterceptor,
  use: (bus: Bus) => Promise<T>,
): Promise<T> {
  const bus = new Bus({
    service: `${sharedTopicPrefix}trunkline-console`,
    engine: borrow(engine),
    clock,
    random: nodeRandom,
    logger,
    sharedTopicPrefix,
    announcements: false,
    sendInterceptors: [interceptor],
  });
  try {
    await bus.start();
    return await use(bus);
  } finally {
    await bus.close();
  }
}

/** A bus starts and closes its engine. This view of a running engine ignores both. */
function borrow(engine: BusEngine): BusEngine {
  const ignore = (): Promise<void> => Promise.resolve();
  const { shutdownStarted: _shutdownStarted, ...capabilities } = engine.capabilities;
  return wrapEngine(engine, { capabilities, start: ignore, close: ignore });
}
