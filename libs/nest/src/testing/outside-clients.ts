import { type INestApplicationContext, Logger } from '@nestjs/common';
import { ModulesContainer } from '@nestjs/core';
import type { AnyEngine } from '@trunkline/bus/engine';
import type { HostModule } from '../discovery/explorer.js';
import { TEST_HOOKS, clientEngines } from '../module/test-hooks.js';

const ENGINES_WITHOUT_SERVER = ['memory', 'embedded'];

/** Warns of each `TrunklineClient` provider whose messages leave the test. `own` lists the forms of the test's engine. */
export function warnOfOutsideClients(modules: Iterable<HostModule>, own: readonly AnyEngine[]): void {
  const providers = [...modules].flatMap((module) => [...module.providers]);
  const seen = new Set<unknown>();
  for (const [token, { instance, isAlias }] of providers) {
    const engine = clientEngines.get(instance as object);
    if (engine === undefined || own.includes(engine) || ENGINES_WITHOUT_SERVER.includes(engine.name)) continue;
    if (isAlias || seen.has(instance)) continue;
    seen.add(instance);
    const name = typeof token === 'function' ? token.name : typeof token === 'string' ? `'${token}'` : String(token);
    // The logger of a testing module prints only errors.
    new Logger('Trunkline').error(
      `Warning: the test bus does not replace the engine of the TrunklineClient ${name}, so its messages reach the ` +
        `real ${engine.name} server. To keep them in the test, add .overrideProvider(${name}).useValue(new ` +
        'TrunklineClient({ ...options, engine: bus.engine, clock: bus.clock })). See docs/testing.md',
    );
  }
}

/** An application without `TrunklineModule` calls no hook of the test bus, so it is checked when it is compiled. */
export function warnWithoutBus(builder: unknown, own: readonly AnyEngine[]): void {
  const compiler = builder as { compile?: (...args: unknown[]) => Promise<INestApplicationContext> };
  const compile = compiler.compile?.bind(compiler);
  if (compile === undefined) return;
  compiler.compile = async (...args) => {
    const application = await compile(...args);
    const modules = [...application.get(ModulesContainer).values()];
    if (!modules.some(({ providers }) => providers.has(TEST_HOOKS))) warnOfOutsideClients(modules, own);
    return application;
  };
}
