import type { BusEngine } from '../../core/engine.js';
import { describeRole, engineOf } from '../../core/engine-roles.js';
import { TrunklineError } from '../../core/errors/error.js';
import { DeliveredMessage } from '../../core/messages/message.js';
import type { SendOptions } from '../../core/options/send-options.js';

/** No retry can move a channel to the server of a transaction. */
export class OutsideTransaction extends TrunklineError {}

/** Throws `UNSUPPORTED` if a send would join the transaction of its cause, but its channel is on another server. */
export function checkTransactionServer(engine: BusEngine, channel: string, options: SendOptions | undefined): void {
  const cause = options?.cause;
  if (!(cause instanceof DeliveredMessage) || cause.delivery.transaction === undefined) return;
  const { combination } = engine.capabilities;
  const role = combination?.roleOf(channel);
  const causeRole = combination?.roleOf(cause.delivery.channel) ?? role;
  const { transactions, clusterId } = engineOf(engine, channel).capabilities;
  // The cause may come from another bus, which may know the same cluster by another address.
  const [ownId, causeId] = [clusterId?.(), cause.delivery.transaction.clusterId];
  const isOtherCluster = ownId !== undefined && causeId !== undefined && ownId !== causeId;
  if (role === causeRole && transactions && !isOtherCluster) return;
  const name = combination && role ? describeRole(combination.engines, role) : `the ${engine.name} engine`;
  const server = isOtherCluster && role === causeRole ? 'another cluster' : name;
  throw new OutsideTransaction(
    'UNSUPPORTED',
    `${channel}: is on ${server}, so a send cannot be part of the transaction of ${cause.delivery.channel}; ` +
      'omit cause to send it outside the transaction',
  );
}
