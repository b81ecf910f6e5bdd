import type { Channels } from '../core/channels.js';
import type { Contract } from '../core/contracts/contract.js';
import type { SendQueues } from '../core/lifetime/send-queues.js';
import type { CallDeadline } from './call-deadline.js';
import type { Inbox } from './inbox.js';

/** Resolves once the call's channels exist, and the inbox is open or created. Returns undefined if they already are. */
export function setUpCall(
  {
    channels,
    inbox,
    sendQueues,
  }: { readonly channels: Channels; readonly inbox: Inbox; readonly sendQueues: SendQueues },
  call: Contract,
  deadline: CallDeadline,
  inboxStep: 'open' | 'create' = 'open',
): Promise<void> | undefined {
  const setUp = (): Promise<unknown> | undefined => {
    const [replies, requests] = [inbox[inboxStep](), channels.ready(call)];
    return replies === undefined || requests === undefined ? (replies ?? requests) : Promise.all([replies, requests]);
  };
  return sendQueues.wait(`${inboxStep === 'open' ? 'call' : 'routed call'} ${call.name}`, setUp, deadline.remainingMs);
}
