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

/** Every handler, on any provider or controller of the application. */
export function exploreHandlers(discovery: DiscoveryService, scanner: MetadataScanner): FoundHandler[] {
  const found: FoundHandler[] = [];
  const seen = new Set<object>();
  const wrappers = [...discovery.getProviders(), ...discovery.getControllers()];
  // A factory may return another provider's instance. The enhancers belong to the provider that Nest constructed.
  const constructed = new Set<unknown>(wrappers.filter((one) => !one.isNotMetatype).map((one) => one.instance));
  for (const wrapper of wrappers) {
    if (wrapper.isNotMetatype && constructed.has(wrapper.instance)) continue;
    const prototype = prototypeOf(wrapper);
    if (prototype === undefined || wrapper.isAlias || seen.has(wrapper.instance)) continue;
    seen.add(wrapper.instance);
    for (const methodName of scanner.getAllMethodNames(prototype)) {
      const method: unknown = Reflect.get(prototype, methodName);
      if (typeof method !== 'function') continue;
      for (const metadata of handlersOf(method)) {
        found.push({ wrapper, methodName, metadata, where: `${prototype.constructor.name}.${methodName}` });
      }
    }
  }
  return found;
}

function prototypeOf({ instance }: InstanceWrapper): object | undefined {
  if (typeof instance !== 'object' || instance === null) return undefined;
  const prototype: unknown = Object.getPrototypeOf(instance);
  return typeof prototype === 'object' && prototype !== null ? prototype : undefined;
}
