import { stat } from 'node:fs/promises';
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { BusOptions, Contract } from '@trunkline/bus';
import { ChannelNames } from '@trunkline/bus/engine';
import { CliError, UsageError } from '../core/errors.js';

const KINDS: readonly unknown[] = ['topic', 'queue', 'call', 'stream', 'upload'];
/** Deep enough for `export default { Orders }` compiled to CommonJS: namespace, `module.exports`, its `default`. */
const MAX_DEPTH = 3;

/** Loads ESM or CommonJS modules and returns the contracts that they export, by name. */
export async function loadContracts(paths: readonly string[]): Promise<ReadonlyMap<string, Contract>> {
  const contracts = new Map<string, Contract>();
  for (const path of paths) {
    const found = contractsIn(await loadModule(path, 'contracts'));
    if (found.length === 0) throw new CliError(`${path} exports no contract: no topic(...), queue(...) or call(...)`);
    for (const contract of found) contracts.set(contract.name, contract);
  }
  return contracts;
}

/** The bus option `channelNames`, from the first of these modules that exports it. Throws `MISUSE` if it is invalid. */
export async function loadChannelNames(paths: readonly string[]): Promise<ChannelNames> {
  for (const path of paths) {
    const found = exportsOf(await loadModule(path, 'contracts'), MAX_DEPTH).find(([name]) => name === 'channelNames');
    if (found !== undefined) return new ChannelNames(found[1] as BusOptions['channelNames']);
  }
  return new ChannelNames();
}

/** Imports an ESM or CommonJS module. `expected` says what it should export. */
export async function loadModule(path: string, expected: string): Promise<unknown> {
  const file = resolve(path);
  const stats = await stat(file).catch(() => undefined);
  if (stats?.isFile() !== true) {
    throw new UsageError(`${path} is not a file; pass a compiled module that exports ${expected}`);
  }
  try {
    return await import(pathToFileURL(file).href);
  } catch (reason) {
    const advice = /\.[cm]?ts$/.test(path) ? '; compile it and pass the JavaScript file' : '';
    throw new CliError(`${path} cannot be loaded: ${String(reason)}${advice}`, { cause: reason });
  }
}

/** Node does not detect every named export of a CommonJS module, so `default` is searched too. */
function exportsOf(exported: unknown, depth: number): readonly (readonly [name: string, value: unknown])[] {
  if (depth === 0 || typeof exported !== 'object' || exported === null) return [];
  const nested = 'default' in exported ? exportsOf(exported.default, depth - 1) : [];
  return [...Object.entries(exported), ...nested];
}

/**
 * Finds the contracts in a module. Searches its exports, and the plain objects, arrays, maps and static fields in them.
 * Other instances, such as a database client, are not searched. A direct export takes precedence over a nested contract
 * of the same name.
 */
function contractsIn(exported: unknown): Contract[] {
  const values = new Set<unknown>(exportsOf(exported, MAX_DEPTH).map(([, value]) => value));
  const direct = [...values].filter(isContract);
  for (const value of values) if (!isContract(value)) for (const member of membersOf(value)) values.add(member);
  const nested = [...values].filter(isContract).filter(({ name }) => !direct.some((other) => other.name === name));
  return [...direct, ...nested];
}

function membersOf(value: unknown): readonly unknown[] {
  if (value instanceof Map || value instanceof Set) return [...value.values()];
  if (typeof value !== 'function' && (typeof value !== 'object' || value === null)) return [];
  const prototype = Reflect.getPrototypeOf(value);
  const isPlain = prototype === null || Reflect.getPrototypeOf(prototype) === null;
  if (!isPlain && !Array.isArray(value) && typeof value !== 'function') return [];
  // Getters are read only on module objects, because a compiler turns `export * as orders` into getters. Other getters
  // may throw, or return new objects endlessly.
  const readsGetters = '__esModule' in value || Reflect.get(value, Symbol.toStringTag) === 'Module';
  if (readsGetters) return Object.values(value);
  return Object.keys(value).map((key): unknown => Reflect.getOwnPropertyDescriptor(value, key)?.value);
}

/** Checks the shape, because the module may use its own copy of the library. */
function isContract(value: unknown): value is Contract {
  if (typeof value !== 'object' || value === null || !('kind' in value) || !('name' in value)) return false;
  return KINDS.includes(value.kind) && ('codec' in value || 'request' in value);
}
