import { EarlierClients } from '@trunkline/protocol';
import type { EarlierConnections } from '../../server/earlier-connections.js';
import { handler } from '../../server/handler.js';
import { errorFields } from '../../core/error-fields.js';

interface Dependencies {
  readonly earlierConnections: EarlierConnections;
}

/** EarlierClients (30031), Trunkline's extension: counts the connections that keep queues out of the job store. */
export const earlierClients = handler<typeof EarlierClients, Dependencies>({
  api: EarlierClients,
  handle: (_request, { earlierConnections }) => ({ ...errorFields(undefined), ...earlierConnections.count() }),
  failed: (_request, error) => ({ ...errorFields(error), earlierRelease: 0, withoutJobStore: 0 }),
});
