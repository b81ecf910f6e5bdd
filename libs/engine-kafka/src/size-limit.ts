import type { RouterFrame } from '@trunkline/call-router';
import { KafkaError } from '@trunkline/kafka-client';
import { KAFKA_DEFAULTS } from './options.js';
import { OVERHEAD_BYTES } from './topic-configs.js';

/** The two topic configs that limit the size of a record. */
export const SIZE_CONFIGS = ['max.message.bytes', 'segment.bytes'] as const;

export function isRaised(maxMessageBytes: number): boolean {
  return maxMessageBytes > KAFKA_DEFAULTS.maxMessageBytes;
}

/** The advice on how to give an existing topic the size limit that a new one would get. */
export function sizeLimitFix(
  topic: string,
  maxMessageBytes: number,
  configs: readonly string[] = ['max.message.bytes'],
): string {
  const changes = configs.map((name) => `--set ${name}=${maxMessageBytes + OVERHEAD_BYTES}`).join(' ');
  return `maxMessageBytes applies only to new topics, so run: trunkline topics alter ${topic} ${changes}`;
}

/**
 * If a broker has rejected a record as too large, replaces the error's advice with {@link sizeLimitFix}. Any other
 * error is returned as it is.
 */
export function withSizeLimitFix(reason: unknown, maxMessageBytes: number): unknown {
  if (!(reason instanceof KafkaError) || !reason.is('MESSAGE_TOO_LARGE', 'RECORD_LIST_TOO_LARGE')) return reason;
  // An error that names no partition comes from the client's own limits, which no topic config changes.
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
