import { setTimeout as sleep } from 'node:timers/promises';
import type { Provider } from '@nestjs/common';
import type { Injector } from '@nestjs/core/injector/injector.js';
import { InstanceLoader } from '@nestjs/core/injector/instance-loader.js';
import { Bus } from '@trunkline/bus';
import { OUTBOX_TOKENS } from '@trunkline/bus/engine';
import type { HostModule, InstanceWrapper } from '../discovery/explorer.js';
import type { busToken } from './tokens.js';

type Token = Parameters<typeof OUTBOX_TOKENS.add>[0];
type BusToken = ReturnType<typeof busToken>;

/** Marks a module with placeholders, and names its bus. */
const OUTBOX_HOST = Symbol('trunkline:outbox-host');
const PLACEHOLDERS = new WeakSet<object>();
const CYCLE_CHECK_MS = 10;
let isLoaderExtended = false;

/**
 * Provides the classes of the `outbox` option, such as `PostgresInbox`.
 *
 * `forRootAsync` must declare its providers before it knows the options, and without the option they must have no effect.
 * Nest has no conditional providers. So these are placeholders, for `overrideProvider` and the preview mode. They are removed
 * before Nest resolves any injection, and a bus that has the option provides the instances later.
 */
export function outboxProviders(bus: BusToken): Provider[] {
  if (OUTBOX_TOKENS.size === 0) return [];
  extendLoader();
  const placeholders = [...OUTBOX_TOKENS].map((token) => {
    const useFactory = (created: unknown): object | undefined => instanceIn(created, token);
    PLACEHOLDERS.add(useFactory);
    return { provide: token, inject: [bus], useFactory };
  });
  return [{ provide: OUTBOX_HOST, useValue: { bus } }, ...placeholders];
}

/** Nest has no hook between scanning the modules and creating their providers. */
function extendLoader(): void {
  if (isLoaderExtended) return;
  isLoaderExtended = true;
  const create = Reflect.get(InstanceLoader.prototype, 'createInstancesOfDependencies');
  InstanceLoader.prototype.createInstancesOfDependencies = async function (this: InstanceLoader, given) {
    const modules = [...(given ?? this.container.getModules()).values()];
    const hosts = modules.filter(({ providers }) => providers.has(OUTBOX_HOST));
    if (hosts.length === 0) return await create.call(this, given);
    hosts.sort((a, b) => Number(b.providers.has(Bus)) - Number(a.providers.has(Bus))); // The unnamed bus is preferred.
    const isPreview = (Reflect.get(this.injector, 'options') as { preview?: boolean } | undefined)?.preview === true;
    const missing = [...OUTBOX_TOKENS].filter((token) => removePlaceholders(modules, hosts, token, isPreview));
    provideOnLookup(this.injector, hosts, missing);
    await create.call(this, given);
    for (const token of missing) await provide(this.injector, hosts, token);
  };
}

/** Returns whether no provider of `token` is left. The application's own takes precedence, and then an override. */
function removePlaceholders(modules: HostModule[], hosts: HostModule[], token: Token, isPreview: boolean): boolean {
  const hasOwn = modules.some((each) => !hosts.includes(each) && each.providers.has(token));
  const isOverridden = !PLACEHOLDERS.has(hosts[0]?.providers.get(token)?.metatype ?? token);
  if (!hasOwn && (isOverridden || isPreview)) return false;
  for (const { providers, exports } of hosts) {
    providers.delete(token);
    exports.delete(token);
  }
  return !hasOwn;
}

/** Delays the lookups of `tokens` until it is known whether a bus provides them. */
function provideOnLookup(injector: Injector, hosts: HostModule[], tokens: Token[]): void {
  const lookUp = injector.lookupComponentInParentModules.bind(injector);
  injector.lookupComponentInParentModules = (...lookup) => {
    const [{ name }, , dependent] = lookup;
    const token = tokens.find((each) => each === name);
    if (token === undefined) return lookUp(...lookup);
    return provide(injector, hosts, token, dependent).then(() => lookUp(...lookup));
  };
}

async function provide(
  injector: Injector,
  hosts: HostModule[],
  token: Token,
  dependent?: InstanceWrapper,
): Promise<void> {
  for (const host of hosts) {
    const useValue = instanceIn(await busOf(injector, host, dependent), token);
    if (hosts.some(({ providers }) => providers.has(token))) return;
    if (useValue === undefined) continue;
    host.addProvider({ provide: token, useValue });
    host.exports.add(token);
    return;
  }
}

/** Waits for the module's bus. Resolves with undefined if that is itself waiting for `dependent`. */
async function busOf(injector: Injector, host: HostModule, dependent: InstanceWrapper | undefined): Promise<unknown> {
  const { bus } = host.providers.get(OUTBOX_HOST)!.instance as { bus: BusToken };
  const provider = host.providers.get(bus)!;
  const loaded = injector.loadProvider(provider, host).then(() => true);
  // Nest discovers dependencies gradually.
  while (!(await Promise.race([loaded, sleep(CYCLE_CHECK_MS)])))
    if (dependent !== undefined && dependsOn(provider, dependent)) return undefined;
  return provider.instance;
}

function dependsOn(provider: InstanceWrapper, dependency: InstanceWrapper): boolean {
  const reached = new Set([provider]);
  for (const each of reached) {
    const properties = each.getPropertiesMetadata()?.map(({ wrapper }) => wrapper) ?? [];
    for (const next of [...(each.getCtorMetadata() ?? []), ...properties]) if (next !== undefined) reached.add(next);
  }
  return reached.has(dependency);
}

function instanceIn(bus: unknown, token: Token): object | undefined {
  return bus instanceof Bus ? bus.outboxProviders.find((each) => each instanceof token) : undefined;
}
