import { type DynamicModule, type FactoryProvider, Inject, Optional } from '@nestjs/common';
import { ModuleRef, ModulesContainer } from '@nestjs/core';
import { Bus } from '@trunkline/bus';
import { OUTBOX_TOKENS } from '@trunkline/bus/engine';
import type { HostModule } from '../discovery/explorer.js';
import { throwIfRequired } from './required-injections.js';
import type { busToken } from './tokens.js';

type Token = Parameters<typeof OUTBOX_TOKENS.add>[0];
type BusToken = ReturnType<typeof busToken>;

/** By the factory of each placeholder, the token of its bus. */
const BUS_TOKENS = new WeakMap<object, BusToken>();
const SOURCE = Symbol('trunkline:outbox-source');

/** The module that really provides a class, if any. */
interface Source {
  readonly host?: HostModule;
  /** Set if a bus provides it. */
  readonly instance?: object;
}

/**
 * Provides the classes of the `outbox` option, such as `PostgresInbox`.
 *
 * `forRootAsync` must declare its providers before it knows the options, and they must not hide those of the application.
 * So each is a placeholder. Unless its bus has the instance, it removes itself, and forwards the injections that have
 * already found it. It forwards by a second injection, so that request scope and `useMocker` apply as they do without it.
 */
export function outboxProviders(
  bus: BusToken,
): { readonly lookup: DynamicModule; readonly provider: FactoryProvider }[] {
  return [...OUTBOX_TOKENS].map((token) => {
    class TrunklineOutboxModule {}
    /** Nest injects properties after the constructor's parameters, so `SOURCE` decides what `instance` gets. */
    class Lookup {
      @Optional() @Inject(token) readonly instance: unknown;
      constructor(@Inject(SOURCE) readonly source: Source) {}
    }
    const lookupHost = (container: ModulesContainer): HostModule =>
      [...container.values()].find(({ metatype }) => metatype === TrunklineOutboxModule)!;
    const useFactory = (container: ModulesContainer, { source, instance }: Lookup): unknown => {
      lookupHost(container).providers.delete(token);
      if (source.host === undefined && instance === undefined) throwIfRequired(container, token);
      const own = [...container.values()].find(({ providers }) => providers.get(token)?.metatype === useFactory);
      // Nest would call the instance's hooks twice. A request-scoped placeholder has none, and is needed again.
      if (own !== source.host && own?.providers.get(token)?.isDependencyTreeStatic()) own.providers.delete(token);
      return instance;
    };
    BUS_TOKENS.set(useFactory, bus);
    // The bus is not injected, because its options may depend on the application's own inbox.
    const source: FactoryProvider = {
      provide: SOURCE,
      inject: [ModulesContainer],
      useFactory: (container: ModulesContainer) => redirect(container, lookupHost(container), token),
    };
    return {
      lookup: { module: TrunklineOutboxModule, providers: [source, Lookup], exports: [Lookup] },
      provider: { provide: token, inject: [ModulesContainer, Lookup], useFactory },
    };
  });
}

/** Hides the placeholders that have no instance, and makes the real provider visible in `lookup`. */
async function redirect(container: ModulesContainer, lookup: HostModule, token: Token): Promise<Source> {
  const hosts = [...container.values()].filter(({ providers }) => providers.has(token) && !providers.has(SOURCE));
  const { host, instance } = await findSource(hosts, token);
  for (const each of hosts) if (each !== host && busOf(each, token) !== undefined) each.exports.delete(token);
  if (host === undefined) return {};
  if (instance === undefined) lookup.providers.set(token, host.providers.get(token)!);
  else lookup.addProvider({ provide: token, useValue: instance });
  return { host };
}

/** Prefers the application's own provider, then the unnamed bus, and then the first bus that has the option. */
async function findSource(hosts: readonly HostModule[], token: Token): Promise<Source> {
  const all = hosts.map((host) => ({ host, bus: busOf(host, token) }));
  const ofApp = all.filter(({ bus }) => bus === undefined).map(({ host }) => host);
  const exported = ofApp.filter(({ exports }) => exports.has(token));
  const preferred = exported.find(({ isGlobal }) => isGlobal) ?? exported[0] ?? ofApp[0];
  if (preferred !== undefined) return { host: preferred };
  for (const { host, bus } of [...all.filter((each) => each.bus === Bus), ...all]) {
    const created = await instanceOf(host, bus!);
    const instance = created instanceof Bus && created.outboxProviders.find((each) => each instanceof token);
    if (instance) return { host, instance };
  }
  return {};
}

function busOf({ providers }: HostModule, token: Token): BusToken | undefined {
  return BUS_TOKENS.get(providers.get(token)?.metatype ?? token);
}

/** `ModuleRef.get` does not wait for a provider that is still being created, but `create` waits for dependencies. */
async function instanceOf(host: HostModule, token: BusToken): Promise<unknown> {
  class Dependent {
    constructor(@Inject(token) readonly instance: unknown) {}
  }
  const moduleRef = host.providers.get(ModuleRef)!.instance as ModuleRef;
  return (await moduleRef.create(Dependent)).instance;
}
