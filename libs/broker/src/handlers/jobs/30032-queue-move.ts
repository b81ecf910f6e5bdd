import { QueueMove } from '@trunkline/kafka-protocol';
import { runMoveStep } from '../../queue-moves/move-steps.js';
import { handler } from '../../server/handler.js';
import { errorFields } from '../../core/error-fields.js';
import type { MoveComponents } from '../../queue-moves/dependencies.js';

/** QueueMove (30032), Trunkline's extension: the steps of a topic's move into the job store, which other nodes call. */
export const queueMove = handler<typeof QueueMove, MoveComponents>({
  api: QueueMove,
  between: 'nodes',
  overlaps: true,
  handle: async (request, components) => ({ ...errorFields(undefined), ...(await runMoveStep(request, components)) }),
  failed: (_request, error) => ({ ...errorFields(error), isIdle: false, positions: [] }),
});
