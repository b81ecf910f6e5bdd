import type { Contract, TopicPattern } from '@trunkline/bus';
import { types } from 'node:util';

/** What a handler decorator was given. Only `@Subscribe` takes lists and patterns. */
export type HandlerTarget = Contract | string | readonly (Contract | string)[] | TopicPattern<unknown> | RegExp;

export function isList(target: HandlerTarget): target is readonly (Contract | string)[] {
  return Array.isArray(target);
}

/** The name in logs and in the `handlers` option: `orders.placed`, `orders.placed,orders.paid` or `/^orders\./`. */
export function targetName(target: HandlerTarget): string {
  if (isList(target)) return [...new Set(target.map(targetName))].join(',');
  return typeof target === 'string' || types.isRegExp(target) ? String(target) : target.name;
}

/** Like {@link targetName}, followed by the kind if the target is one: `media resize`. */
export function handlerName(target: HandlerTarget): string {
  return typeof target === 'object' && 'kindName' in target
    ? `${targetName(target)} ${String(target.kindName)}`
    : targetName(target);
}

/** Whether a handler may receive the messages of more than one topic. */
export function hasSeveralTopics(target: HandlerTarget): boolean {
  return isList(target) || types.isRegExp(target) || (typeof target !== 'string' && target.kind === 'pattern');
}
