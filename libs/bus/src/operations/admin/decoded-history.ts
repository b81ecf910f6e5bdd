import { type Channels, channelsOf, controlChannel } from '../../core/channels.js';
import type { Codec } from '../../core/contracts/codec.js';
import type { BusContext } from '../../core/context.js';
import type { Queue, Topic } from '../../core/contracts/contract.js';
import { decodePayload } from '../../core/contracts/decoding.js';
import type { HistoryPoint } from '../../core/engine.js';
import { TrunklineError } from '../../core/errors/error.js';
import { HEADER } from '../../core/messages/headers.js';
import { typeName } from '../../core/options/input-types.js';
import { kindNameOf, payloadCodec } from '../../core/contracts/job-kinds.js';
import { isInternalRecord } from '../../core/jobs/job-names.js';
import { type Message, DeliveredMessage } from '../../core/messages/message.js';
import { readHistory } from '../../engine-kit/read-history.js';
import { type StoreSelector, schedulesChannel } from '../../queues/store-selector.js';
import { definedKinds, messageKind } from '../../core/contracts/kinds.js';

/** The range of messages to read. */
export interface HistoryOptions {
  /** The start, as a `Date` or `{ offset }`. Default: the oldest retained message. */
  readonly since?: Date | { readonly offset: number };
  /** The exclusive end. Default: the end of the log when reading starts. */
  readonly until?: Date | { readonly offset: number };
  /** The partition to read. Default: all. */
  readonly partition?: number;
}

/** A stored message. */
export interface PastMessage<T> {
  /** The decoded payload. */
  readonly payload: T;
  /** The message's key, headers, position and timestamp. */
  readonly message: Message;
}

interface HistoryDependencies extends Pick<BusContext, 'engine' | 'clock' | 'limits' | 'claims' | 'asBuffer'> {
  readonly channels: Channels;
  readonly stores: StoreSelector;
}

/**
 * Reads and decodes the stored messages of a topic or queue. On the log-based store, high-priority jobs follow the
 * normal ones. A kind yields only its own messages. Throws at a message that the contract cannot decode.
 */
export async function* decodedHistory<T, In>(
  deps: HistoryDependencies,
  contract: Topic<T, In> | Queue<T, In>,
  { since, until, partition }: HistoryOptions,
): AsyncGenerator<PastMessage<T>, void, undefined> {
  const subject = `history ${contract.name}`;
  if (partition !== undefined && !(Number.isInteger(partition) && partition >= 0)) {
    throw new TrunklineError('MISUSE', `${subject}: partition must be a non-negative integer, got ${partition}`);
  }
  const mode = {
    ...(since && { since: point(`${subject}: since`, since) }),
    ...(until && { until: point(`${subject}: until`, until) }),
    ...(partition !== undefined && { partition }),
  };
  const specs =
    contract.kind === 'queue' ? (await deps.stores.storeOf(contract)).channelsOf(contract) : channelsOf(contract);
  const other = contract.kind === 'topic' ? await engineOfRecords(deps, contract.name) : undefined;
  if (other === undefined) await deps.channels.create(specs);
  // In a service's queue of schedules, the kind names the schedule, and all ticks have one type.
  const hasKinds = contract.kind === 'topic' || !contract.name.endsWith(schedulesChannel(''));
  const ownKind = kindNameOf(contract);
  for (const { channel } of specs) {
    for await (const delivery of readHistory({ clock: deps.clock, engine: other ?? deps.engine }, channel, mode)) {
      if (contract.kind === 'queue' && isInternalRecord(delivery.headers)) continue;
      // Earlier releases wrote a redriven event to its topic again.
      if (contract.kind === 'topic' && delivery.headers.has(HEADER.forGroup)) continue;
      // A call with `record: 'headers'` leaves no payload to decode.
      if (delivery.headers.has(HEADER.recorded) && delivery.headers.has(HEADER.record)) continue;
      const isTombstone = delivery.value === null && contract.kind === 'topic' && contract.tombstones;
      const kind = hasKinds ? messageKind(contract, delivery.headers) : '';
      if (ownKind !== '' && kind !== ownKind) continue;
      const codec = codecOf(contract, kind) as Codec<T, never>;
      const payload = isTombstone ? (null as T) : await decodePayload(codec, delivery, deps);
      const message = new DeliveredMessage(delivery);
      message.asBuffer = deps.asBuffer;
      if (contract.kind === 'topic') message.topic = contract;
      yield { payload, message };
    }
  }
}

/** A topic's contract also reads the records of a call or queue, which a combined engine keeps apart from its topics. */
async function engineOfRecords(
  { engine }: HistoryDependencies,
  name: string,
): Promise<HistoryDependencies['engine'] | undefined> {
  const engines = engine.capabilities.combination?.engines;
  if (engines === undefined || (await engines.topics.capabilities.hasChannel!(name))) return undefined;
  const { hasChannel, jobs } = engines.rest.capabilities;
  return (await hasChannel!(controlChannel(name))) || (await jobs?.find(name)) ? engines.rest : undefined;
}

/** A publisher may add kinds of event, so the topic's codec reads those that this process has not defined. */
function codecOf(contract: Topic<unknown, never> | Queue<unknown, never>, kind: string): Codec<unknown, never> {
  return contract.kind === 'queue'
    ? payloadCodec(contract, kind)
    : (definedKinds(contract).get(kind) ?? contract).codec;
}

function point(subject: string, at: Date | { readonly offset: number }): HistoryPoint {
  if (isDate(at) && !Number.isNaN(at.getTime())) return { timeMs: at.getTime() };
  if (!isDate(at) && (Number.isInteger(at.offset) || at.offset === Infinity)) return at;
  throw new TrunklineError('MISUSE', `${subject} must be a valid Date, or { offset } with an integer`);
}

function isDate(value: unknown): value is Date {
  return typeName(value) === 'Date';
}
