import { clusterRoutes } from './cluster/routes.js';
import type { ConsoleContext } from './core/context.js';
import type { Route } from './core/route.js';
import { DeadLetterActions } from './dead-letters/actions.js';
import { DeadLetterReader } from './dead-letters/reader.js';
import { deadLetterRoutes } from './dead-letters/routes.js';
import type { Inventory } from './inventory/inventory.js';
import { PayloadDecoder } from './payloads/decoder.js';
import { featureRoutes } from './queues/feature-routes.js';
import { JobActions } from './queues/job-actions.js';
import { JobExplainer } from './queues/job-explainer.js';
import { JobPreviews } from './queues/job-previews.js';
import { QueueActions } from './queues/queue-actions.js';
import { QueueDirectory } from './queues/queue-directory.js';
import { holdRoutes } from './queues/hold-routes.js';
import { queueActionRoutes, queueQueryRoutes } from './queues/routes.js';
import type { ServiceDirectory } from './services/directory.js';

/** The API of the screens for queues, dead letters and the cluster. */
export function operationsRoutes(context: ConsoleContext, directory: ServiceDirectory, inventory: Inventory): Route[] {
  const decoder = new PayloadDecoder(directory, context.redaction);
  const reader = new DeadLetterReader(inventory, decoder, context);
  const deadLetters = new DeadLetterActions(context, inventory, reader);
  const queues = new QueueDirectory(context, inventory, directory, decoder);
  const jobs = new JobActions({ inventory, queues, deadLetters, decoder });
  const explainer = new JobExplainer(queues, new JobPreviews(decoder, context.logger));
  return [
    ...queueQueryRoutes({ queues, explainer, jobs, decoder, directory }),
    ...queueActionRoutes(new QueueActions(context, { inventory, queues }), jobs, queues),
    ...holdRoutes(context),
    ...featureRoutes(context, { queues, inventory, decoder }),
    ...deadLetterRoutes(inventory, reader, deadLetters),
    ...clusterRoutes(context, inventory),
  ];
}
