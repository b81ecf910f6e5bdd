import type { ConsoleContext } from '../core/context.js';
import { Inventory } from '../inventory/inventory.js';
import { ServiceDirectory, totalRate } from '../services/directory.js';

/** The console's two sources of data: the announcements of running processes, and the state that the engine stores. */
export interface Sources {
  readonly directory: ServiceDirectory;
  readonly inventory: Inventory;
}

const created = new WeakMap<ConsoleContext, Sources>();

/**
 * Returns a console's data sources, which its HTTP routes and its metrics share. Throws while the engine is not
 * connected.
 */
export function sourcesOf(context: ConsoleContext): Sources {
  return created.getOrInsertComputed(context, () => createSources(context));
}

function createSources(context: ConsoleContext): Sources {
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
        announced: workers.length,
        running: workers.reduce((sum, { handler }) => sum + handler.inFlight, 0),
        finishedPerSecond: attempts && Math.max(0, attempts.perSecond - attempts.failedPerSecond),
      };
    },
    () => new Set(directory.handlers().flatMap(({ handler }) => (handler.kind === 'subscribe' ? handler.group : []))),
  );
  return { directory, inventory };
}
