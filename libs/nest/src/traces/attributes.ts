import type { Attributes } from '@opentelemetry/api';
import {
  type BusEngine,
  type Delivery,
  type HandlerKind,
  type Message,
  type SendKind,
  headerText,
} from '@trunkline/bus';
import { messageIdOf } from '@trunkline/bus/internal';
import { fromUtf8 } from '@trunkline/kernel';

/**
 * Attribute names from OpenTelemetry's semantic conventions for messaging (1.45). Those that start with `trunkline.`
 * are custom.
 */
export const ATTRIBUTE = {
  system: 'messaging.system.name',
  destination: 'messaging.destination.name',
  partition: 'messaging.destination.partition.id',
  operation: 'messaging.operation.name',
  operationType: 'messaging.operation.type',
  group: 'messaging.consumer.group.name',
  messageId: 'messaging.message.id',
  conversationId: 'messaging.message.conversation_id',
  batchSize: 'messaging.batch.message_count',
  kafkaOffset: 'kafka.offset',
  errorType: 'error.type',
  /** The declared kind of a job or event. */
  kind: 'trunkline.kind',
  /** The id of a tracked job. */
  jobId: 'trunkline.job_id',
  /** The delivery attempt. It is omitted for the first one. */
  attempt: 'trunkline.attempt',
  /** Why a message runs again although no attempt failed. */
  repeatReason: 'trunkline.repeat_reason',
  /** The delay before the message is redelivered. */
  retryAfterMs: 'trunkline.retry_after_ms',
} as const;

/** The operation name in a span for each kind of send and handler. */
export const OPERATIONS: Readonly<Record<SendKind | HandlerKind, string>> = {
  publish: 'publish',
  enqueue: 'enqueue',
  request: 'request',
  requestStream: 'request',
  upload: 'request',
  subscribe: 'process',
  work: 'process',
  respond: 'respond',
  respondStream: 'respond',
  respondUpload: 'respond',
};

/** The `messaging.system.name` of an engine. The embedded engine uses the Kafka protocol. */
export function systemOf(engine: string): string {
  return engine === 'embedded' ? 'kafka' : engine;
}

/** The system of each channel, which differs on a combined engine. */
export function systemByChannel(engine: BusEngine): (channel: string) => string {
  const { combination } = engine.capabilities;
  return (channel) => systemOf((combination?.engines[combination.roleOf(channel) ?? 'topics'] ?? engine).name);
}

/** The attributes for a message's partition, offset and attempt. A routed call is not stored, and has no position. */
export function positionAttributes(system: string, { partition, offset, attempt }: Delivery | Message): Attributes {
  return {
    ...(partition >= 0 && { [ATTRIBUTE.partition]: String(partition) }),
    ...(partition >= 0 && system === 'kafka' && { [ATTRIBUTE.kafkaOffset]: offset }),
    ...(attempt > 1 && { [ATTRIBUTE.attempt]: attempt }),
  };
}

/** The attributes that identify a message and, on a tracked queue, its job. */
export function idAttributes(
  message: (Delivery | Message) & { readonly id?: string; readonly jobId?: string },
): Attributes {
  const { id = fromUtf8(messageIdOf(message)), jobId = headerText(message.headers, 'tl-job-id') } = message;
  return { [ATTRIBUTE.messageId]: id, ...(jobId !== undefined && { [ATTRIBUTE.jobId]: jobId }) };
}
