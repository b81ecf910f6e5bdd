import type { ConsoleContext } from './core/context.js';
import type { Route } from './core/route.js';
import { historyRoutes } from './history/routes.js';
import { sampleWaits } from './history/wait-sampler.js';
import { messageRoutes } from './messages/routes.js';
import { operationsRoutes } from './operations-routes.js';
import { overviewRoutes } from './overview/routes.js';
import { sourcesOf } from './sampling/sources.js';

/** The API of all screens. It records the history of the charts until the console closes. */
export function consoleRoutes(context: ConsoleContext): readonly Route[] {
  const { directory, inventory } = sourcesOf(context);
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
