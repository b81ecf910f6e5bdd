import type { FactoryProvider } from '@nestjs/common';
import { ModulesContainer } from '@nestjs/core';
import { Bus } from '@trunkline/bus';
import { OUTBOX_TOKENS } from '@trunkline/bus/engine';
import type { HostModule, InstanceWrapper } from '../discovery/explorer.js';
import type { busToken } from './tokens.js';

type Token = Parameters<typeof OUTBOX_TOKENS.add>[0];

/** By the factory of each provider below, the token of its bus. */
const BUS_TOKENS = new WeakMap<object, ReturnType<typeof busToken>>();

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
  if (preferred !== undefined) return [preferred, await instanceOf(preferred.providers.get(token))];
  for (const { host, bus } of [...all.filter((each) => each.bus === Bus), ...all]) {
    const instance = await instanceOf(host.providers.get(bus!));
    const provided = instance instanceof Bus && instance.outboxProviders.find((each) => each instanceof token);
    if (provided) return [host, provided];
  }
  return [];
}

/** Nest starts to instantiate all providers before it calls the first factory. */
async function instanceOf(provider: InstanceWrapper | undefined): Promise<unknown> {
  const error = await provider?.settlementSignal?.asPromise();
  if (error !== undefined) throw error;
  return provider?.instance;
}
