import { MetadataScanner, type ModulesContainer } from '@nestjs/core';
import { ListenerMetadataExplorer } from '@nestjs/microservices/listener-metadata-explorer.js';
import { ListenersController } from '@nestjs/microservices/listeners-controller.js';
import { transportName } from './replaces/replaced-transport.js';

interface AnyServer {
  readonly transportId?: unknown;
}

interface Binder {
  readonly container?: { getModules(): ModulesContainer };
  registerPatternHandlers: (this: Binder, controller: unknown, server: object, ...rest: unknown[]) => unknown;
}

const applications = new WeakMap<object, ModulesContainer>();
const reported = new WeakSet<ModulesContainer>();
let isInstalled = false;

/** Nest gives a server only the handlers of its own transport, so this wraps Nest's binder to find the server's application. */
export function watchHandlerBinding(): void {
  if (isInstalled) return;
  isInstalled = true;
  const prototype = ListenersController.prototype as unknown as Binder;
  const original = prototype.registerPatternHandlers;
  prototype.registerPatternHandlers = function (controller, server, ...rest) {
    if (this.container !== undefined) applications.set(server, this.container.getModules());
    return original.call(this, controller, server, ...rest);
  };
}

/** A warning for each handler that is tagged with a transport which no server of the application has. Each is given once. */
export function unboundHandlerWarnings(server: AnyServer): string[] {
  const modules = applications.get(server);
  if (modules === undefined || reported.has(modules)) return [];
  reported.add(modules);
  const bound = new Set([server.transportId]);
  // Nest 10 and early Nest 11 do not list the other servers.
  const registry = modules.getRpcTargetRegistry?.<AnyServer>();
  registry?.subscribe(({ transportId }) => bound.add(transportId)).unsubscribe();
  if (bound.has(undefined)) return []; // Such a server binds every handler.
  const result = registry === undefined ? 'this server has not bound it' : 'no server has bound it';
  const explorer = new ListenerMetadataExplorer(new MetadataScanner());
  const controllers = [...modules.values()].flatMap((each) => [...each.controllers.values()]);
  return controllers.flatMap(({ instance, name }) =>
    (instance ? explorer.explore(instance) : [])
      .filter(({ transport }) => transport !== undefined && !bound.has(transport))
      .map(
        ({ methodKey, transport }) =>
          `${String(name)}.${methodKey} is tagged with ${transportName(transport)}, so ${result}; set replaces or transportId, or remove the tag`,
      ),
  );
}
