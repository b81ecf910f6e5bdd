import type { RouterFrame } from '@trunkline/calls';
import { KafkaError } from '@trunkline/client';
import { KAFKA_DEFAULTS } from './options.js';
import { OVERHEAD_BYTES } from './topic-configs.js';

/** A record must fit into both. */
export const SIZE_CONFIGS = ['max.message.bytes', 'segment.bytes'] as const;

export function isRaised(maxMessageBytes: number): boolean {
  return maxMessageBytes > KAFKA_DEFAULTS.maxMessageBytes;
}

/** The advice that gives an existing topic the size limit of a new one. */
export function sizeLimitFix(
  topic: string,
  maxMessageBytes: number,
  configs: readonly string[] = ['max.message.bytes'],
): string {
  const changes = configs.map((name) => `--set ${name}=${maxMessageBytes + OVERHEAD_BYTES}`).join(' ');
  return `maxMessageBytes applies only to new topics, so run: trunkline topics alter ${topic} ${changes}`;
}

/** Replaces the advice of a partition's rejection of a large record. Any other reason is returned as it is. */
export function withSizeLimitFix(reason: unknown, maxMessageBytes: number): unknown {
  if (!(reason instanceof KafkaError) || !reason.is('MESSAGE_TOO_LARGE', 'RECORD_LIST_TOO_LARGE')) return reason;
  // The client's own limits reject a record before it has a partition.
  const [about, topic] = /^topic (.+)\/\d+$/.exec(reason.about ?? '') ?? [];
  if (about === undefined || topic === undefined) return reason;
  const advice = sizeLimitFix(topic, maxMessageBytes, reason.is('MESSAGE_TOO_LARGE') ? undefined : ['segment.bytes']);
  return new KafkaError(reason.code, reason.detail, { about, advice });
}

/** Adds the advice to a router's rejection of a large request or reply. The call's topic sets the limit of both. */
export function frameWithSizeLimitFix(frame: RouterFrame, maxMessageBytes: number): RouterFrame {
  if (frame.kind !== 'denied' || frame.code !== 'MESSAGE_TOO_LARGE' || !isRaised(maxMessageBytes)) return frame;
  if (frame.message.includes('socket.request.max.bytes')) return frame;
  return { ...frame, message: `${frame.message}; ${sizeLimitFix(frame.call, maxMessageBytes)}` };
}
