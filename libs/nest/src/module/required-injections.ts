import type { InjectionToken } from '@nestjs/common';
import {
  OPTIONAL_DEPS_METADATA,
  OPTIONAL_PROPERTY_DEPS_METADATA,
  PARAMTYPES_METADATA,
  PROPERTY_DEPS_METADATA,
  SELF_DECLARED_DEPS_METADATA,
} from '@nestjs/common/constants.js';
import type { ModulesContainer } from '@nestjs/core';
import { UnknownDependenciesException } from '@nestjs/core/errors/exceptions/unknown-dependencies.exception.js';
import type { HostModule, InstanceWrapper } from '../discovery/explorer.js';

type Injection = ConstructorParameters<typeof UnknownDependenciesException>[1];

/** Throws Nest's error for a missing provider if anything injects `token` without marking it as optional. */
export function throwIfRequired(container: ModulesContainer, token: InjectionToken): void {
  for (const host of container.values()) {
    for (const dependent of dependentsIn(host)) {
      const injection = requiredInjection(dependent, token);
      if (injection === undefined) continue;
      throw new UnknownDependenciesException(dependent.name as string, { ...injection, name: token }, host);
    }
  }
}

function dependentsIn({ providers, controllers, injectables }: HostModule): readonly InstanceWrapper[] {
  return [...providers.values(), ...controllers.values(), ...injectables.values()];
}

function requiredInjection({ metatype, inject }: InstanceWrapper, token: InjectionToken): Injection | undefined {
  if (typeof metatype !== 'function') return undefined;
  const metadata = <T>(key: string): readonly T[] => (Reflect.getMetadata(key, metatype) ?? []) as readonly T[];
  const dependencies = [...(inject ?? metadata(PARAMTYPES_METADATA))] as InjectionToken[];
  for (const { index, param } of metadata<{ index: number; param: InjectionToken }>(SELF_DECLARED_DEPS_METADATA))
    dependencies[index] = param;
  const index = dependencies.findIndex((each, at) => each === token && !metadata(OPTIONAL_DEPS_METADATA).includes(at));
  if (index !== -1) return { index, dependencies };
  return metadata<{ key: string; type: unknown }>(PROPERTY_DEPS_METADATA).find(
    ({ key, type }) => type === token && !metadata(OPTIONAL_PROPERTY_DEPS_METADATA).includes(key),
  );
}
