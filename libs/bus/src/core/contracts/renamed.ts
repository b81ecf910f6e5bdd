import { type Codec, type CodecContext, bindCodec } from './codec.js';
import type { Contract } from './contract-types.js';

const CODEC_ROLES: ReadonlyMap<PropertyKey, CodecContext['role']> = new Map([
  ['codec', 'value'],
  ['request', 'request'],
  ['reply', 'reply'],
  ['item', 'item'],
  ['part', 'part'],
  ['result', 'result'],
  ['output', 'item'],
]);

/**
 * A copy of a contract with another name. Its codecs are bound again, because a schema's subject follows the channel.
 * `related` returns the copy of a contract that this one refers to: one of its kinds, or the queue or topic of a kind.
 */
export function renamed(contract: Contract, name: string, related: (other: Contract) => Contract): Contract {
  const describe = (key: PropertyKey, value: unknown): PropertyDescriptor => {
    const role = CODEC_ROLES.get(key);
    if (role !== undefined) return { value: bindCodec(value as Codec<unknown>, name, role) };
    if (key === 'name') return { value: name };
    if (value instanceof Map) return { get: renamedKinds(value, related) };
    return { value: Reflect.get(Object(value), 'kind') === contract.kind ? related(value as Contract) : value };
  };
  const copy = {};
  for (const key of Reflect.ownKeys(contract)) {
    const enumerable = Object.prototype.propertyIsEnumerable.call(contract, key);
    Object.defineProperty(copy, key, { enumerable, ...describe(key, Reflect.get(contract, key)) });
  }
  return Object.freeze(copy) as Contract;
}

/** A kind can be defined after its queue or topic was first used. */
function renamedKinds(
  kinds: ReadonlyMap<string, Contract>,
  related: (kind: Contract) => Contract,
): () => ReadonlyMap<string, Contract> {
  const copies = new Map<string, Contract>();
  return () => {
    if (copies.size < kinds.size) for (const [name, kind] of kinds) copies.set(name, related(kind));
    return copies;
  };
}
