import type { ConsoleContext } from './core/context.js';
import type { Route } from './core/route.js';
import { historyRoutes } from './history/routes.js';
import { sampleWaits } from './history/wait-sampler.js';
import { Inventory } from './inventory/inventory.js';
import { messageRoutes } from './messages/routes.js';
import { operationsRoutes } from './operations-routes.js';
import { overviewRoutes } from './overview/routes.js';
import { ServiceDirectory, totalRate } from './services/directory.js';

/** The API of all screens. It records the history of the charts until the console closes. */
export function consoleRoutes(context: ConsoleContext): readonly Route[] {
  const directory = new ServiceDirectory(context);
  const inventory = new Inventory(
    context,
    async () => {
      await directory.ready();
      const queues = [...directory.contracts().values()].filter(({ kind }) => kind === 'queue');
      return queues.map(({ name, settings }) => [name, settings['tracked'] === true]);
    },
    (queue) => {
      const workers = directory.handlers(queue);
      const attempts = totalRate(workers);
      return {
        running: workers.reduce((sum, { handler }) => sum + handler.inFlight, 0),
        finishedPerSecond: attempts && Math.max(0, attempts.perSecond - attempts.failedPerSecond),
      };
    },
  );
  void sampleWaits(context, directory, inventory);
  return [
    // Services
    ...overviewRoutes(context, directory, inventory),
    ...historyRoutes(context, directory),
    // Messages
    ...messageRoutes(context, directory),
    // Operations
    ...operationsRoutes(context, directory, inventory),
  ];
}
