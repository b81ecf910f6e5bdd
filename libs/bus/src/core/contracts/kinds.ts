import { eventKindIn } from '../messages/event-kind.js';
import type { MessageHeaders } from '../port/messages.js';
import type { Contract } from './contract-types.js';
import { type EventKind, eventKindsOf } from './event-kinds.js';
import { type JobKind, kindInHeaders, kindsOf } from './job-kinds.js';

/** The kinds of a topic or queue, by name. */
export function definedKinds(
  contract: Contract,
): ReadonlyMap<string, EventKind<unknown, never> | JobKind<unknown, never>> {
  return contract.kind === 'topic' ? eventKindsOf(contract) : kindsOf(contract);
}

/** The kind of an event or job of this contract. Empty if it has none. */
export function messageKind(contract: Contract, headers: MessageHeaders): string {
  return contract.kind === 'topic' ? (eventKindIn(headers, contract) ?? '') : kindInHeaders(headers);
}
