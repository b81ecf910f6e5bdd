import { nodeId } from '@trunkline/kernel';
import { ReportImpairments, errorCode } from '@trunkline/kafka-protocol';
import type { ActiveController } from '../../node/active-controller.js';
import { handler } from '../../server/handler.js';

interface Dependencies {
  readonly activeController: ActiveController;
}

/**
 * ReportImpairments (30050), Trunkline's extension: a broker reports silent links and a full disk. Responds when the
 * resulting leader and ISR changes are committed.
 */
export const reportImpairments = handler<typeof ReportImpairments, Dependencies>({
  api: ReportImpairments,
  between: 'nodes',
  handle: async ({ brokerId, unreachableBrokers, ...report }, { activeController }) => {
    await activeController.reportImpairments({
      ...report,
      brokerId: nodeId(brokerId),
      unreachableBrokers: unreachableBrokers.map(nodeId),
    });
    return { errorCode: 0 };
  },
  failed: (_request, error) => ({ errorCode: errorCode(error.code) }),
});
