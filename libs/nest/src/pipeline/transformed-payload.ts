import { types as valueTypes } from 'node:util';
import { handledContracts, isJobKind } from '@trunkline/bus/engine';
import { decodedClass } from '../codecs/dto.js';
import { transformerMetadata } from '../codecs/transformer-metadata.js';
import { type HandlerTarget, isList } from '../decorators/handler-target.js';
import { payloadIndex } from '../decorators/parameter-decorators.js';
import type { DiscoveredHandler } from '../discovery/explorer.js';

const PARAMETER_TYPES = 'design:paramtypes';

/**
 * Runs `create`, which must create a pipeline synchronously. If `dto` has already applied the transforms of the payload's
 * class, the pipes see its type as `Object`, so that a ValidationPipe does not apply them again. The type is hidden only
 * for this call, because the method may also be an HTTP route.
 */
export function withoutSecondTransform<T>(handler: DiscoveredHandler, create: () => T): T {
  const { metadata, methodName, prototype } = handler;
  let owner: object | null = prototype;
  while (owner !== null && !Reflect.hasOwnMetadata(PARAMETER_TYPES, owner, methodName))
    owner = Reflect.getPrototypeOf(owner);
  if (owner === null) return create();
  const types: readonly unknown[] = Reflect.getMetadata(PARAMETER_TYPES, owner, methodName);
  const index = payloadIndex(prototype.constructor, methodName) ?? -1;
  const type = types[index];
  if (metadata.kind === 'schedule' || typeof type !== 'function') return create();
  if (!decodesTo(metadata.contract, type) || !transformerMetadata().rewritesValues(type)) return create();
  Reflect.defineMetadata(PARAMETER_TYPES, types.with(index, Object), owner, methodName);
  try {
    return create();
  } finally {
    Reflect.defineMetadata(PARAMETER_TYPES, types, owner, methodName);
  }
}

/** Whether every payload of the target is a validated instance of `type`. */
function decodesTo(target: HandlerTarget, type: object): boolean {
  if (isList(target)) return target.every((each) => decodesTo(each, type));
  if (typeof target === 'string' || valueTypes.isRegExp(target)) return true;
  const kinds = target.kind === 'queue' ? handledContracts(target).filter(isJobKind) : [];
  if (kinds.length > 0 && kinds[0] !== target) return kinds.every((kind) => decodesTo(kind, type));
  const decoded = decodedClass('codec' in target ? target.codec : target.request);
  return decoded !== undefined && (decoded === type || Object.prototype.isPrototypeOf.call(type, decoded));
}
