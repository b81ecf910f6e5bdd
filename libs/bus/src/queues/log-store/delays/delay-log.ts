import { utf8, forwardersGroup } from '@trunkline/kernel';
import type { ChannelSpec, GroupSubscription, OutgoingMessage } from '../../../core/engine.js';
import { HEADER } from '../../../core/messages/headers.js';
import { TIERS, nextTier } from './delay-tiers.js';

/** Longer than the last tier, and longer than any expected outage of all services. */
const RETENTION_MS = 14 * 86_400_000;

/** The subscription of the consumer group that forwards the messages of a delay log. */
export function forwarderSubscription(log: string): GroupSubscription {
  return { channels: [log], mode: { kind: 'group', group: forwardersGroup(log) }, order: 'none' };
}

export function delayLogSpec(log: string): ChannelSpec {
  return { channel: log, partitions: TIERS, retentionMs: RETENTION_MS, isWork: true };
}

/** A copy of `message` that waits in partition `index` of a delay log until `readyAtMs`. */
export function waitingIn(log: string, message: OutgoingMessage, index: number, readyAtMs: number): OutgoingMessage {
  const headers = new Map(message.headers).set(HEADER.delayReady, utf8(String(Math.ceil(readyAtMs))));
  return { ...message, channel: log, partition: index, headers };
}

/** A copy of `message` for its next tier in a delay log. */
export function inNextTier(
  log: string,
  message: OutgoingMessage,
  times: { readonly nowMs: number; readonly dueAtMs: number; readonly slackMs: number },
): OutgoingMessage {
  const { index, readyAtMs } = nextTier(times.nowMs, times.dueAtMs, times.slackMs);
  return waitingIn(log, message, index, readyAtMs);
}
