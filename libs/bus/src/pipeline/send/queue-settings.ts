import { utf8 } from '@trunkline/kernel';
import type { Queue } from '../../core/contracts/contract.js';
import type { ChannelSpec, OutgoingMessage } from '../../core/engine.js';
import { propertyOf } from '../../core/errors/thrown-value.js';
import { headerText } from '../../core/messages/message.js';
import { HEADER } from '../../core/messages/headers.js';

/* A prepared job has the settings of its queue in a header, so that a relay without the contract can create the queue. */

const SETTINGS_HEADER = 'tl-queue';

type Settings = Partial<Pick<Queue<unknown>, 'partitions' | 'retentionMs' | 'sharing'>>;

/** Makes a relay record the job in the state of a log-based queue, as `enqueue` does. Otherwise only its worker does. */
export interface Tracking {
  readonly keepPayloads: boolean;
}

export interface QueueSettings {
  readonly spec: Omit<ChannelSpec, 'channel'>;
  readonly ownsPartitions: boolean;
  readonly tracking?: Tracking;
}

export function withQueueSettings(
  message: OutgoingMessage,
  { partitions, retentionMs, sharing }: Settings,
  tracking?: Tracking,
): OutgoingMessage {
  // JSON has no Infinity.
  const text = JSON.stringify({ partitions, retentionMs: retentionMs?.toString(), sharing, tracking });
  return { ...message, headers: new Map(message.headers).set(SETTINGS_HEADER, utf8(text)) };
}

/** Removes the headers that only tell a relay how to treat a missing channel. */
export function withoutRelayHeaders(message: OutgoingMessage): OutgoingMessage {
  if (!message.headers.has(SETTINGS_HEADER) && !message.headers.has(HEADER.external)) return message;
  const headers = new Map(message.headers);
  headers.delete(SETTINGS_HEADER);
  headers.delete(HEADER.external);
  return { ...message, headers };
}

/** Undefined for an event, and for a job that was stored without the header. An invalid setting gets its default. */
export function queueSettingsOf({ headers }: OutgoingMessage): QueueSettings | undefined {
  const text = headerText(headers, SETTINGS_HEADER);
  if (text === undefined) return undefined;
  const settings = parse(text);
  const [partitions, retentionMs] = [Number(settings.partitions), Number(settings.retentionMs)];
  const spec = {
    ...(Number.isInteger(partitions) && partitions > 0 && { partitions }),
    ...(retentionMs > 0 && { retentionMs }),
    isWork: true,
  };
  const ownsPartitions = settings.sharing === 'partitions';
  if (settings.tracking === undefined) return { spec, ownsPartitions };
  return { spec, ownsPartitions, tracking: { keepPayloads: propertyOf(settings.tracking, 'keepPayloads') === true } };
}

function parse(text: string): Partial<Record<keyof Settings | 'tracking', unknown>> {
  try {
    return Object(JSON.parse(text)) as object;
  } catch {
    return {};
  }
}
