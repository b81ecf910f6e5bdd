import { TrunklineError } from '@trunkline/bus';
import { loadPeer } from '../format.js';
import {
  type MessageIndexes,
  type MessageNode,
  candidatesAt,
  decodeIndexes,
  messageAt,
  withoutMapEntries,
} from './message-indexes.js';
import { messagesThatFit } from './wire-fields.js';

type Wire = typeof import('@bufbuild/protobuf/wire');

/** The smallest tag of a field. */
const TAG_MIN = 8;

/** Checks that the payloads of one registered schema are of the contract's message type. */
export class TypeCheck {
  readonly #wire = loadPeer('@bufbuild/protobuf', 'protobuf()', '/wire') as Wire;
  readonly #named: readonly MessageNode[];
  /** The messages that precede all map fields in the contract's file, whatever order the registry prints. */
  readonly #agreed: ReadonlySet<string>;

  /** Both lists of messages include map entries. The contract's are those of its generated file. */
  constructor(
    private readonly stored: { readonly messages: readonly MessageNode[]; readonly isDescriptor: boolean },
    private readonly contract: { readonly messages: readonly MessageNode[]; readonly typeName: string },
    private readonly countsMapEntries: boolean | undefined,
  ) {
    this.#named = withoutMapEntries(stored.messages);
    // The contract's file does not show the position of a map field that it lacks.
    const hasAllMaps = countMapEntries(contract.messages) >= countMapEntries(stored.messages);
    this.#agreed = new Set(hasAllMaps ? namesBeforeMapEntries(contract.messages) : []);
  }

  /** Where the message begins. Throws `DECODE_FAILED` unless the payload can only be of the contract's type. */
  messageStart(body: Uint8Array, isOwn: boolean): number {
    const { typeName } = this.contract;
    const prefix = decodeIndexes(body);
    let found = prefix === undefined ? [] : this.#possibleTypes(prefix, body, isOwn);
    let start = prefix?.end ?? 0;
    // @kafkajs/confluent-schema-registry writes no indexes, and means the first message.
    if (found.length === 0 && (body[0] ?? TAG_MIN) >= TAG_MIN) [found, start] = [this.#named.slice(0, 1), 0];
    if (found.length === 1 && found[0]?.typeName === typeName) return start;
    const names = found.slice(0, 5).map((each) => each.typeName.slice(0, 200));
    const what = found.length === 0 ? 'has invalid message indexes' : `is a ${names.join(' or a ')}`;
    const detail = found.some((each) => each.typeName === typeName)
      ? `the payload ${what}, depending on whether its producer counts map entries in message indexes; set countsMapEntries to false for Confluent's Java serializer, or to true for a client that counts them`
      : `the payload ${what}, but the contract expects ${typeName}`;
    throw new TrunklineError('DECODE_FAILED', detail);
  }

  #possibleTypes({ indexes, isPadded, end }: MessageIndexes, body: Uint8Array, isOwn: boolean): readonly MessageNode[] {
    const { messages, isDescriptor } = this.stored;
    if (isDescriptor) {
      // Every client counts the entries that a schema spells out, so the other numbering is only a fallback.
      const found = [messageAt(messages, indexes), messageAt(this.#named, indexes)];
      return found.filter((each): each is MessageNode => each?.isMapEntry === false).slice(0, 1);
    }
    const candidates = candidatesAt(messages, indexes);
    if (candidates.length < 2) return candidates;
    const declared = messageAt(this.#named, indexes);
    if (isPadded && declared !== undefined) return candidates.filter(({ typeName }) => typeName === declared.typeName);
    // Unlike the stored text, the contract's descriptor has the map entries in their original positions.
    const meant = this.countsMapEntries === true ? messageAt(this.contract.messages, indexes) : declared;
    const fitting = messagesThatFit(this.#wire, body.subarray(end), candidates);
    const possible = fitting.length === 0 ? candidates : fitting;
    const only = (typeName: string | undefined): readonly MessageNode[] | undefined => {
      const found = possible.filter((each) => each.typeName === typeName);
      return found.length === 0 ? undefined : found;
    };
    // Without a map entry before a message, all clients give it the same indexes.
    const isAgreed = candidates.every(({ typeName }) => typeName === declared?.typeName || this.#agreed.has(typeName));
    return (
      (isAgreed ? only(declared?.typeName) : undefined) ??
      // A bus's stored message may have either numbering without padding, but a bus sends only its contract's type.
      (isOwn ? only(this.contract.typeName) : undefined) ??
      (this.countsMapEntries === undefined ? undefined : only(meant?.typeName)) ??
      possible
    );
  }
}

/** The names of the messages whose indexes do not depend on whether map entries are counted. */
function namesBeforeMapEntries(messages: readonly MessageNode[]): readonly string[] {
  const end = messages.findIndex(({ isMapEntry }) => isMapEntry);
  const before = end < 0 ? messages : messages.slice(0, end);
  return before.flatMap(({ typeName, nested }) => [typeName, ...namesBeforeMapEntries(nested)]);
}

function countMapEntries(messages: readonly MessageNode[]): number {
  return messages.reduce((sum, { isMapEntry, nested }) => sum + Number(isMapEntry) + countMapEntries(nested), 0);
}
