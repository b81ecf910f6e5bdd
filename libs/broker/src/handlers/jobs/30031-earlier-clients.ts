import { EarlierClients } from '@trunkline/kafka-protocol';
import { handler } from '../../server/handler.js';
import { errorFields } from '../../core/error-fields.js';

const NONE = { earlierRelease: 0, withoutJobStore: 0 };

/** EarlierClients (30031), Trunkline's extension. Without it, a client of 0.9.0 would create log-based queues. */
export const earlierClients = handler<typeof EarlierClients, object>({
  api: EarlierClients,
  handle: () => ({ ...errorFields(undefined), ...NONE }),
  failed: (_request, error) => ({ ...errorFields(error), ...NONE }),
});
