import type { DiscoveryService, MetadataScanner } from '@nestjs/core';
import type { HandlerMetadata } from './contract-metadata.js';
import { handlersOf } from './decorators.js';

// Nest does not export these two classes from its root.
type InstanceWrapper = ReturnType<DiscoveryService['getProviders']>[number];
export type HostModule = NonNullable<InstanceWrapper['host']>;

/** A method of a provider or controller that a decorator marked as a handler. */
export interface FoundHandler {
  readonly wrapper: InstanceWrapper;
  readonly methodName: string;
  readonly metadata: HandlerMetadata;
  /** `Billing.onOrder`, for sentences. */
  readonly where: string;
}

/** Finds the handlers on the providers and controllers of an application. */
export class HandlerExplorer {
  readonly #seen = new Set<object>();

  constructor(
    private readonly discovery: DiscoveryService,
    private readonly scanner: MetadataScanner,
  ) {}

  /** The handlers that no earlier call has returned. */
  newHandlers(): FoundHandler[] {
    const found: FoundHandler[] = [];
    const wrappers = [...this.discovery.getProviders(), ...this.discovery.getControllers()];
    // A factory may return another provider's instance. The enhancers belong to the provider that Nest constructed.
    const constructed = new Set<unknown>(wrappers.filter((one) => !one.isNotMetatype).map((one) => one.instance));
    for (const wrapper of wrappers) {
      if (wrapper.isNotMetatype && constructed.has(wrapper.instance)) continue;
      const prototype = prototypeOf(wrapper);
      if (prototype === undefined || wrapper.isAlias || this.#seen.has(wrapper.instance)) continue;
      this.#seen.add(wrapper.instance);
      for (const methodName of this.scanner.getAllMethodNames(prototype)) {
        const method: unknown = Reflect.get(prototype, methodName);
        if (typeof method !== 'function') continue;
        for (const metadata of handlersOf(method)) {
          found.push({ wrapper, methodName, metadata, where: `${prototype.constructor.name}.${methodName}` });
        }
      }
    }
    return found;
  }
}

function prototypeOf({ instance }: InstanceWrapper): object | undefined {
  if (typeof instance !== 'object' || instance === null) return undefined;
  const prototype: unknown = Object.getPrototypeOf(instance);
  return typeof prototype === 'object' && prototype !== null ? prototype : undefined;
}
