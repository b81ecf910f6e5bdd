import type { Channels } from '../core/channels.js';
import type { Codec } from '../core/codec.js';
import type { BusContext } from '../core/context.js';
import type { Queue, Topic } from '../core/contract.js';
import { decodePayload } from '../core/decoding.js';
import type { HistoryPoint } from '../core/engine.js';
import { type Message, DeliveredMessage } from '../core/message.js';
import { readHistory } from '../engine-kit/read-history.js';

/** What to read of a channel's history. */
export interface HistoryOptions {
  /** Missing: the oldest that is kept. */
  readonly since?: Date | { readonly offset: number };
  /** Missing: what is there when it begins. */
  readonly until?: Date | { readonly offset: number };
  /** Missing: all. */
  readonly partition?: number;
}

/** A message of the past. */
export interface PastMessage<T> {
  readonly payload: T;
  readonly message: Message;
}

interface HistoryDependencies extends Pick<BusContext, 'engine' | 'clock' | 'limits' | 'claims'> {
  readonly channels: Channels;
}

/** What a topic or queue holds, decoded. Throws at a message that the contract cannot read. */
export async function* decodedHistory<T, In>(
  deps: HistoryDependencies,
  contract: Topic<T, In> | Queue<T, In>,
  { since, until, partition }: HistoryOptions,
): AsyncGenerator<PastMessage<T>, void, undefined> {
  await deps.channels.ready(contract);
  const mode = {
    ...(since && { since: point(since) }),
    ...(until && { until: point(until) }),
    ...(partition !== undefined && { partition }),
  };
  for await (const delivery of readHistory(deps, contract.name, mode)) {
    const isTombstone = delivery.value === null && contract.kind === 'topic' && contract.tombstones;
    const codec = contract.codec as Codec<T, never>;
    const payload = isTombstone ? (null as T) : await decodePayload(codec, delivery, deps);
    yield { payload, message: new DeliveredMessage(delivery) };
  }
}

function point(at: Date | { readonly offset: number }): HistoryPoint {
  return at instanceof Date ? { timeMs: at.getTime() } : at;
}
