import { NO_SHARE_STATE } from '@trunkline/coordinator';
import { LeaseState } from '@trunkline/protocol';
import { handler } from '../../server/handler.js';
import { leaseOperationOf, leaseStateResult } from '../leases/lease-state-rpc.js';
import { errorFields } from '../../core/error-fields.js';
import type { Shares } from '../../share/shares.js';

interface Dependencies {
  readonly shares: Shares;
}

/** LeaseState (30002), Trunkline's extension: the share coordinator's API for lease journals, which other nodes call. */
export const leaseState = handler<typeof LeaseState, Dependencies>({
  api: LeaseState,
  between: 'nodes',
  overlaps: true,
  async handle(request, { shares }) {
    const { groupId, topicId, partition } = request;
    const state = await shares.coordinator.submit({ groupId, topicId, partition }, leaseOperationOf(request));
    return { ...errorFields(undefined), ...leaseStateResult(state) };
  },
  failed: (_request, error) => ({ ...errorFields(error), ...leaseStateResult(NO_SHARE_STATE) }),
});
