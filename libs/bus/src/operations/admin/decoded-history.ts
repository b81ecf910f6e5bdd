import { channelFor, hasRole, shownNumber } from '@trunkline/kernel';
import { type Channels, channelsOf } from '../../core/channels.js';
import type { Codec } from '../../core/contracts/codec.js';
import { type BusContext, booleanOption } from '../../core/context.js';
import { type Queue, type Topic, isTracked } from '../../core/contracts/contract.js';
import { decodePayload } from '../../core/contracts/decoding.js';
import type { Delivery, HistoryPoint } from '../../core/engine.js';
import { engineOf } from '../../core/engine-roles.js';
import { type ErrorCode, TrunklineError } from '../../core/errors/error.js';
import { HEADER } from '../../core/messages/headers.js';
import { keyBytes } from '../../core/messages/key-text.js';
import { checkContract, isBytes, typeName, wrongType } from '../../core/options/input-types.js';
import { type Names, checkOptionNames } from '../../core/options/option-names.js';
import { kindNameOf, payloadCodec, withoutKind } from '../../core/contracts/job-kinds.js';
import { isInternalRecord } from '../../core/jobs/job-names.js';
import { type Message, DeliveredMessage, messageBytes } from '../../core/messages/message.js';
import { readHistory } from '../../engine-kit/read-history.js';
import { type StoreSelector } from '../../queues/store-selector.js';
import { definedKinds, messageKind } from '../../core/contracts/kinds.js';
import type { FailureRegistry } from '../dead-letters/failure-registry.js';
import { deletedEventsSince } from './deleted-events.js';
import { keyHistory } from './key-history.js';
import { PayloadHider } from './payload-hider.js';

/** The messages to read. */
export interface HistoryOptions {
  /**
   * The start, as a `Date` or `{ offset }`. A time after which a topic may have deleted events is rejected. Default: the
   * oldest retained message.
   */
  readonly since?: Date | { readonly offset: number };
  /** The exclusive end. With a time, a broker's log is still read to its end. Default: the end of the log when reading starts. */
  readonly until?: Date | { readonly offset: number };
  /** The partition to read. Default: all. */
  readonly partition?: number;
  /** Decodes and yields only the messages with this key, in order even if partitions were added. Default: all keys. */
  readonly key?: string | Uint8Array;
  /** Skips the messages whose payload is malformed, invalid, lost or removed, instead of throwing. Default: false. */
  readonly skipUndecodable?: boolean;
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
  readonly failures: FailureRegistry;
}

type Source = Topic<unknown, never> | Queue<unknown, never>;

const HISTORY_OPTIONS: Names<HistoryOptions> = {
  since: true,
  until: true,
  partition: true,
  key: true,
  skipUndecodable: true,
};

/** The errors that concern one message. Any other error, such as an outage, ends a history despite `skipUndecodable`. */
const UNDECODABLE: readonly ErrorCode[] = ['DECODE_FAILED', 'INVALID_PAYLOAD', 'PAYLOAD_LOST', 'PAYLOAD_REMOVED'];

/** This many jobs, or those with this many bytes, share the lookup of whether the store keeps their payloads. */
const LOOKUP_BATCH = { messages: 1_000, bytes: 4_194_304 };

/** The contract that a history reads, and the names of the kinds that it yields. Without names, it yields all kinds. */
export function historySource(of: Source | readonly Source[]): { contract: Source; kinds: readonly string[] } {
  const list = [of].flat();
  for (const each of list) checkContract(each);
  const [first, kinds] = [list[0], list.map(kindNameOf)];
  if (first === of) return { contract: first, kinds: kinds.filter((kind) => kind !== '') };
  if (first === undefined || kinds.includes('') || list.some((each) => withoutKind(each) !== withoutKind(first)))
    throw new TrunklineError('MISUSE', 'history: a list must contain one or more kinds of the same topic or queue');
  return { contract: withoutKind(first), kinds };
}

/**
 * Reads and decodes the stored messages of a topic or queue. On the log-based store, high-priority jobs follow the
 * normal ones. Throws at a message that the contract cannot decode, unless `skipUndecodable` is set.
 */
export async function* decodedHistory(
  deps: HistoryDependencies,
  { contract, kinds }: ReturnType<typeof historySource>,
  options: HistoryOptions,
): AsyncGenerator<PastMessage<unknown>, void, undefined> {
  checkOptionNames(`history ${contract.name}`, options, HISTORY_OPTIONS);
  const skips = booleanOption(`history ${contract.name}: skipUndecodable`, options.skipUndecodable);
  // In a service's queue of schedules, the kind names the schedule, and all ticks have one type.
  const hasKinds = contract.kind === 'topic' || !hasRole(contract.name, 'schedules');
  for await (const delivery of shownMessages(deps, contract, options)) {
    // A topic may hold a redriven copy of an event, which is addressed to one group and is not a new event.
    if (contract.kind === 'topic' && delivery.headers.has(HEADER.forGroup)) continue;
    // A call with `record: 'headers'` leaves no payload to decode.
    if (delivery.headers.has(HEADER.recorded) && delivery.headers.has(HEADER.record)) continue;
    const isTombstone = delivery.value === null && contract.kind === 'topic' && contract.tombstones;
    const kind = hasKinds ? messageKind(contract, delivery.headers) : '';
    if (kinds.length > 0 && !kinds.includes(kind)) continue;
    let payload: unknown;
    try {
      payload = isTombstone ? null : await decodePayload(codecOf(contract, kind), delivery, deps);
    } catch (reason) {
      const lacksClaimStore = deps.claims === undefined && delivery.headers.has(HEADER.claimSha256);
      if (skips && !lacksClaimStore && reason instanceof TrunklineError && UNDECODABLE.includes(reason.code)) continue;
      throw reason;
    }
    const message = new DeliveredMessage(delivery);
    message.asBuffer = deps.asBuffer;
    if (contract.kind === 'topic') message.topic = contract;
    yield { payload, message };
  }
}

/** The stored messages without the store's own records, and without those whose payloads are hidden. */
async function* shownMessages(
  deps: HistoryDependencies,
  contract: Source,
  options: HistoryOptions,
): AsyncGenerator<Delivery, void, undefined> {
  const hider = new PayloadHider({
    engine: deps.engine,
    ledgerOf: (group) => deps.failures.of(group).ledger,
    isTracked: () => contract.kind === 'queue' && isTracked(contract),
  });
  const batch: Delivery[] = [];
  let bytes = 0;
  const flush = async (): Promise<Delivery[]> => {
    const shown = await hider.hide(batch);
    bytes = 0;
    return batch.splice(0).filter((_, at) => shown[at]!.hidden === undefined);
  };
  for await (const delivery of storedMessages(deps, contract, options)) {
    if (contract.kind === 'queue' && isInternalRecord(delivery.headers)) continue;
    if (batch.length === 0 && !hider.mayHide(delivery)) {
      yield delivery;
      continue;
    }
    bytes += messageBytes(delivery);
    if (batch.push(delivery) === LOOKUP_BATCH.messages || bytes >= LOOKUP_BATCH.bytes) yield* await flush();
  }
  yield* await flush();
}

async function* storedMessages(
  deps: HistoryDependencies,
  contract: Source,
  { since, until, partition, key }: HistoryOptions,
): AsyncGenerator<Delivery, void, undefined> {
  const subject = `history ${contract.name}`;
  if (partition !== undefined && !(Number.isInteger(partition) && partition >= 0)) {
    throw new TrunklineError(
      'MISUSE',
      `${subject}: partition must be a non-negative integer, got ${shownNumber(partition)}`,
    );
  }
  if (key !== undefined && typeof key !== 'string' && !isBytes(key))
    throw wrongType(`${subject}: key`, 'a string or a Uint8Array', key);
  const [start, end] = [since && point(`${subject}: since`, since), until && point(`${subject}: until`, until)];
  const [sinceMs, untilMs] = [start, end].map((at) => (at && 'timeMs' in at ? at.timeMs : undefined));
  const specs =
    contract.kind === 'queue' ? (await deps.stores.storeOf(contract)).channelsOf(contract) : channelsOf(contract);
  const other = contract.kind === 'topic' ? await engineOfRecords(deps, contract.name) : undefined;
  if (other === undefined) await deps.channels.create(specs);
  const engine = other ?? deps.engine;
  if (sinceMs !== undefined && contract.kind === 'topic' && !contract.compact) {
    const problem = await deletedEventsSince(engine, specs[0]!, sinceMs, partition);
    if (problem !== undefined)
      throw new TrunklineError('MISUSE', `history: ${problem}; omit since to read those that remain`);
  }
  for (const { channel } of specs) {
    const readsToEnd = untilMs !== undefined && engineOf(engine, channel).capabilities.senderTimestamps === true;
    const mode = {
      ...(start && { since: start }),
      ...(end && !readsToEnd && { until: end }),
      ...(partition !== undefined && { partition }),
    };
    const read = readHistory.bind(undefined, { clock: deps.clock, engine }, channel);
    for await (const delivery of key === undefined ? read(mode) : keyHistory(read, mode, keyBytes(key)!))
      if (delivery.timestampMs >= (sinceMs ?? -Infinity) && delivery.timestampMs < (untilMs ?? Infinity))
        yield delivery;
  }
}

/** A topic's contract also reads the records of a call or queue, which a combined engine keeps apart from its topics. */
async function engineOfRecords(
  { engine }: HistoryDependencies,
  name: string,
): Promise<HistoryDependencies['engine'] | undefined> {
  const engines = engine.capabilities.combination?.engines;
  if (engines === undefined || (await engines.topics.capabilities.hasChannel(name))) return undefined;
  const { hasChannel, jobs } = engines.rest.capabilities;
  return (await hasChannel(channelFor(name, 'control'))) || (await jobs?.find(name)) ? engines.rest : undefined;
}

/** A publisher may add kinds of event, so the topic's codec reads those that this process has not defined. */
function codecOf(contract: Source, kind: string): Codec<unknown, never> {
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
