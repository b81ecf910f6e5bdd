import { MetadataScanner, type ModulesContainer } from '@nestjs/core';
import { Transport } from '@nestjs/microservices';
import {
  type EventOrMessageListenerDefinition,
  ListenerMetadataExplorer,
} from '@nestjs/microservices/listener-metadata-explorer.js';
import { ListenersController } from '@nestjs/microservices/listeners-controller.js';
import { TrunklineError } from '@trunkline/bus';
import { isFirstTime } from '@trunkline/kernel';
import { identityOf, markIdentity } from '../discovery/identity.js';
import { transportName } from './replaces/replaced-transport.js';
import { UNSUPPORTED_METHODS } from './replaces/rmq-channel.js';
import type { RpcContexts } from './rpc-enhancers.js';

interface AnyServer {
  readonly transportId?: unknown;
}

interface Controller {
  readonly name: string;
  readonly instance: object;
  readonly handlers: readonly EventOrMessageListenerDefinition[];
}

interface Binder {
  readonly contextCreator?: RpcContexts;
  readonly container?: { getModules(): ModulesContainer };
  registerPatternHandlers: (this: Binder, controller: unknown, server: object, ...rest: unknown[]) => unknown;
}

const STRINGS_AND_COMMENTS = /(["'`])(?:\\.|[^\\])*?\1|\/\/[^\n]*|\/\*.*?\*\//gs;

const applications = new WeakMap<object, ModulesContainer>();
const awaitingContexts = new WeakMap<object, (contexts: RpcContexts) => void>();
let isInstalled = false;

/**
 * Nest gives a server only the handlers of its own transport, so this wraps Nest's binder to find the server's application.
 * `onContexts` is called once, before the first handler of `watched` is bound.
 */
export function watchHandlerBinding(watched: object, onContexts: (contexts: RpcContexts) => void): void {
  markIdentity(watched);
  awaitingContexts.set(identityOf(watched), onContexts);
  if (isInstalled) return;
  isInstalled = true;
  const prototype = ListenersController.prototype as unknown as Binder;
  const original = prototype.registerPatternHandlers;
  prototype.registerPatternHandlers = function (controller, server, ...rest) {
    if (this.container !== undefined) applications.set(identityOf(server), this.container.getModules());
    if (this.contextCreator !== undefined) awaitingContexts.get(identityOf(server))?.(this.contextCreator);
    awaitingContexts.delete(identityOf(server));
    return original.call(this, controller, server, ...rest);
  };
}

/** A warning for each handler that is tagged with a transport which no server of the application has. Each is given once. */
export function unboundHandlerWarnings(server: AnyServer): string[] {
  const modules = applications.get(identityOf(server));
  if (modules === undefined || !isFirstTime(modules, 'unbound handlers')) return [];
  const bound = new Set([server.transportId]);
  // Nest 10 and early Nest 11 do not list the other servers.
  const registry = modules.getRpcTargetRegistry?.<AnyServer>();
  registry?.subscribe(({ transportId }) => bound.add(transportId)).unsubscribe();
  if (bound.has(undefined)) return []; // Such a server binds every handler.
  const result = registry === undefined ? 'this server has not bound it' : 'no server has bound it';
  return controllersOf(modules).flatMap(({ name, handlers }) =>
    handlers
      .filter(({ transport }) => transport !== undefined && !bound.has(transport))
      .map(
        ({ methodKey, transport }) =>
          `${name}.${methodKey} is tagged with ${transportName(transport)}, so ${result}; set replaces or transportId, or remove the tag`,
      ),
  );
}

/**
 * Throws `UNSUPPORTED` if one of the server's controllers visibly needs RabbitMQ's channel or the TCP socket itself. It
 * would otherwise fail only after its handler has done some work. A call that the source does not show is not found.
 */
export function checkContextUse(server: AnyServer): void {
  const modules = applications.get(identityOf(server));
  for (const { name, instance, handlers } of modules === undefined ? [] : controllersOf(modules)) {
    const foreign = handlers.filter(({ transport }) => (transport ?? server.transportId) !== server.transportId);
    if (foreign.length === handlers.length) continue;
    for (const method of new MetadataScanner().getAllMethodNames(Object.getPrototypeOf(instance))) {
      const called = unsupportedCallIn(String(Reflect.get(instance, method)), server.transportId);
      if (called === undefined || foreign.some(({ methodKey }) => methodKey === method)) continue;
      const advice = 'send with a ClientProxy, or throw RetryLater to retry an event';
      throw new TrunklineError(
        'UNSUPPORTED',
        `${name}.${method} calls ${called}(), which trunkline/transport does not support; ${advice}`,
      );
    }
  }
}

function unsupportedCallIn(source: string, transport: unknown): string | undefined {
  const code = source.replace(STRINGS_AND_COMMENTS, '');
  if (transport === Transport.TCP) return /\.(getSocketRef)\(\)/.exec(code)?.[1];
  if (transport !== Transport.RMQ) return undefined;
  const variables = [...code.matchAll(/\b(?:const|let) (\w+) = [\w.()]+\.getChannelRef\(\);/g)].filter(
    ([, name]) => !isShadowed(name!, code),
  );
  const channels = ['\\.getChannelRef\\(\\)', ...variables.map(([, name]) => `(?<![\\w.#$])${name}`)];
  return new RegExp(`(?:${channels.join('|')})\\s*\\.(${UNSUPPORTED_METHODS.join('|')})\\(`).exec(code)?.[1];
}

/** Whether a variable may also stand for something else: it is declared or assigned again, or is a function's parameter. */
function isShadowed(name: string, code: string): boolean {
  const declared = `\\b(?:const|let|var) (?:[{[][^=;]*?)?\\b${name}\\b`;
  const assignedOrParameter = `(?<![\\w.#$])${name}(?:\\s*=(?!=)|\\b[\\w\\s,}\\]]*\\)\\s*(?:=>|\\{))`;
  return [...code.matchAll(new RegExp(`${declared}|${assignedOrParameter}`, 'g'))].length > 1;
}

function controllersOf(modules: ModulesContainer): Controller[] {
  const explorer = new ListenerMetadataExplorer(new MetadataScanner());
  return [...modules.values()]
    .flatMap((each) => [...each.controllers.values()])
    .flatMap(({ name, instance }) =>
      instance ? [{ name: String(name), instance, handlers: explorer.explore(instance) }] : [],
    );
}
