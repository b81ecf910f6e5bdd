import { type FactoryProvider, Inject, type InjectionToken } from '@nestjs/common';
import { ModuleRef, ModulesContainer } from '@nestjs/core';
import { Bus, TrunklineError } from '@trunkline/bus';
import { OUTBOX_TOKENS } from '@trunkline/bus/engine';
import type { HostModule } from '../discovery/explorer.js';
import { isInjected, throwIfRequired } from './required-injections.js';
import type { busToken } from './tokens.js';

type Token = Parameters<typeof OUTBOX_TOKENS.add>[0];

/** By the factory of each provider below, the token of its bus. */
const BUS_TOKENS = new WeakMap<object, ReturnType<typeof busToken>>();
/** Stands for the instances of a request-scoped or transient provider, which cannot be forwarded. */
const SCOPED = Symbol('scoped');

/**
 * Provides the classes of the `outbox` option, such as `PostgresInbox`.
 *
 * `forRootAsync` must declare its providers before it knows the options, and they must not hide those of the application.
 * So a provider without an instance of its own removes itself, and forwards the injections that have already found it.
 */
export function outboxProviders(bus: ReturnType<typeof busToken>): FactoryProvider[] {
  return [...OUTBOX_TOKENS].map((token) => {
    const useFactory = async (container: ModulesContainer): Promise<unknown> => {
      const hosts = [...container.values()].filter(({ providers }) => providers.has(token));
      const own = hosts.find(({ providers }) => providers.get(token)?.metatype === useFactory);
      const [source, instance] = await findInstance(hosts, token);
      if (source === undefined) throwIfRequired(container, token);
      else if (instance === SCOPED && isInjected(container, own?.providers.get(token))) throw hidden(source, token);
      if (source !== own) {
        own?.providers.delete(token);
        own?.exports.delete(token);
      }
      return instance;
    };
    BUS_TOKENS.set(useFactory, bus);
    // The bus is not injected, because its options may depend on the application's own inbox.
    return { provide: token, inject: [ModulesContainer], useFactory };
  });
}

/** Prefers the application's own provider, then the unnamed bus, and then the first bus that has the option. */
async function findInstance(hosts: readonly HostModule[], token: Token): Promise<readonly [HostModule?, unknown?]> {
  const all = hosts.map((host) => ({ host, bus: BUS_TOKENS.get(host.providers.get(token)?.metatype ?? token) }));
  const ofApp = all.filter(({ bus }) => bus === undefined).map(({ host }) => host);
  const exported = ofApp.filter(({ exports }) => exports.has(token));
  const preferred = exported.find(({ isGlobal }) => isGlobal) ?? exported[0] ?? ofApp[0];
  if (preferred !== undefined) return [preferred, await instanceOf(preferred, token)];
  for (const { host, bus } of [...all.filter((each) => each.bus === Bus), ...all]) {
    const instance = await instanceOf(host, bus!);
    const provided = instance instanceof Bus && instance.outboxProviders.find((each) => each instanceof token);
    if (provided) return [host, provided];
  }
  return [];
}

/** `ModuleRef.get` does not wait for a provider that is still being created, but `create` waits for dependencies. */
async function instanceOf(host: HostModule, token: InjectionToken): Promise<unknown> {
  class Dependent {
    constructor(readonly instance: unknown) {}
  }
  Inject(token)(Dependent, undefined, 0);
  const moduleRef = host.providers.get(ModuleRef)!.instance as ModuleRef;
  const creating = moduleRef.create(Dependent);
  await Promise.allSettled([creating]); // The scope of a provider is known only once its dependencies are.
  const provider = host.providers.get(token)!;
  return provider.isTransient || !provider.isDependencyTreeStatic() ? SCOPED : (await creating).instance;
}

function hidden({ name }: HostModule, token: Token): TrunklineError {
  const detail = `TrunklineModule hides the request-scoped or transient ${token.name} of ${name}`;
  return new TrunklineError('MISUSE', `${detail}; import ${name} before TrunklineModule`);
}
