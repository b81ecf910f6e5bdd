import { types as valueTypes } from 'node:util';
import type { ExternalContextCreator } from '@nestjs/core';
import type { Bus, Message } from '@trunkline/bus';
import { kindNameOf, kindsOf } from '@trunkline/bus/engine';
import { decodedClass } from '../codecs/dto.js';
import { transformerMetadata } from '../codecs/transformer-metadata.js';
import { type HandlerTarget, isList } from '../decorators/handler-target.js';
import type { DiscoveredHandler } from '../discovery/explorer.js';
import type { RunHandler } from '../module/test-hooks.js';
import { whileOverridden } from './nest-internals.js';

export interface PipedHandler extends DiscoveredHandler {
  /** The parameter types that pipes see. Default: the declared ones. */
  readonly parameterTypes?: readonly unknown[];
  /**
   * The indexes of the parameters that pipes see as `Object`, so that a `ValidationPipe` skips them, but whose
   * properties must still be converted if that pipe has `enableImplicitConversion`.
   */
  readonly convertedParameters?: readonly number[];
}

/**
 * If `dto` has already applied the transforms of the payload's class, the pipes see its type as `Object`, so that a
 * ValidationPipe does not apply them again. That is decided for each message, because the kinds or topics of one handler
 * can have different codecs.
 */
export function withoutSecondTransform(
  handler: DiscoveredHandler,
  bus: Pick<Bus, 'channelOf'>,
  build: (handler: PipedHandler) => RunHandler,
): RunHandler {
  const { metadata, methodName, prototype } = handler;
  const types: readonly unknown[] = Reflect.getMetadata('design:paramtypes', prototype, methodName) ?? [];
  const index = handler.parameters.payloadIndex ?? -1;
  const type = types[index];
  const typed = withDecodedFields(handler, types, build);
  if (metadata.kind === 'schedule' || typeof type !== 'function') return typed;
  const isRewritten = decodesTo(metadata.contract, type) && transformerMetadata().rewriteTest(type);
  if (!isRewritten) return typed;
  const hidden = withHiddenType(handler, types, index);
  const untyped = withDecodedFields(hidden, hidden.parameterTypes, build);
  return (payload, message) => {
    const isDecoded = decodesTo(receiverOf(metadata.contract, message, bus), type, message);
    return (isDecoded && isRewritten(payload) ? untyped : typed)(payload, message);
  };
}

/** The same for the parameters with `@Payload('field')` whose value `dto` has already turned into an instance. */
function withDecodedFields(
  handler: PipedHandler,
  types: readonly unknown[],
  build: (handler: PipedHandler) => RunHandler,
  [field, ...others] = handler.parameters.fields,
): RunHandler {
  if (field === undefined) return build(handler);
  const type = types[field.index];
  const typed = withDecodedFields(handler, types, build, others);
  const isRewritten = typeof type === 'function' && transformerMetadata().rewriteTest(type);
  if (!isRewritten) return typed;
  const hidden = withHiddenType(handler, types, field.index);
  const untyped = withDecodedFields(hidden, hidden.parameterTypes, build, others);
  return (payload, message) => {
    const value: unknown = Reflect.get(Object(payload), field.data!);
    return (value instanceof type && isRewritten(value) ? untyped : typed)(payload, message);
  };
}

/**
 * Makes pipes see the parameter at `index` as `Object`, so that a `ValidationPipe` skips it. If only some instances of
 * the class skip the pipe, those still get its implicit conversion, so that all instances reach the handler with the
 * same property types.
 */
function withHiddenType(handler: PipedHandler, types: readonly unknown[], index: number): Required<PipedHandler> {
  const isConverted = transformerMetadata().rewriteOf(Object(types[index])) === 'may-lose-values';
  const convertedParameters = [...(handler.convertedParameters ?? []), ...(isConverted ? [index] : [])];
  return { ...handler, parameterTypes: types.with(index, Object), convertedParameters };
}

/** Runs `create`, which must be synchronous. The method's own metadata is unchanged: it may also be an HTTP route. */
export function withParameterTypes<T>(contexts: ExternalContextCreator, handler: PipedHandler, create: () => T): T {
  const { parameterTypes: paramtypes } = handler;
  if (paramtypes === undefined) return create();
  const declared = contexts.getMetadata.bind(contexts);
  const getMetadata = (...args: Parameters<typeof declared>): object => ({ ...declared(...args), paramtypes });
  return whileOverridden(contexts, { getMetadata }, create);
}

/** The member of a list whose codec has decoded the message. All members that are names have the same codec. */
function receiverOf(target: HandlerTarget, { channel, kind }: Message, bus: Pick<Bus, 'channelOf'>): HandlerTarget {
  if (!isList(target)) return target;
  const ofKind = (name: string): HandlerTarget | undefined =>
    target.find((each) => typeof each !== 'string' && bus.channelOf(each) === channel && kindNameOf(each) === name);
  return ofKind(kind ?? '') ?? ofKind('') ?? target.filter((each) => typeof each === 'string');
}

/** Whether the payload of `message` is a validated instance of `type`. Without a message: whether any can be. */
function decodesTo(target: HandlerTarget, type: object, message?: Message): boolean {
  if (isList(target)) return target.some((each) => decodesTo(each, type));
  if (typeof target === 'string' || valueTypes.isRegExp(target)) return true;
  const kinds = target.kind === 'queue' ? kindsOf(target) : undefined;
  const contracts =
    message === undefined ? [target, ...(kinds?.values() ?? [])] : [kinds?.get(message.kind ?? '') ?? target];
  return contracts.some((each) => {
    const decoded = decodedClass('codec' in each ? each.codec : each.request);
    return decoded !== undefined && (decoded === type || Object.prototype.isPrototypeOf.call(type, decoded));
  });
}
