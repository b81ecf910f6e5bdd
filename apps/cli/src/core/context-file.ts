import { chmod, mkdir, rename, rm, writeFile } from 'node:fs/promises';
import { homedir } from 'node:os';
import { dirname, join } from 'node:path';
import { TextFileError, parseJsonText, readTextFile } from '@trunkline/platform';
import { Fault } from './fault.js';
import { isRecord } from './json.js';

export const MECHANISMS = ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512'] as const;

/** Brokers under a name, and who we are there. */
export interface BrokerContext {
  /** `host:port`, or `unix:/path`. */
  readonly brokers: readonly string[];
  /** `ca`: path of the authorities' certificates; missing: those that Node knows. */
  readonly tls?: { readonly ca?: string };
  readonly sasl?: {
    readonly mechanism: (typeof MECHANISMS)[number];
    readonly username: string;
    readonly password: string;
  };
}

export interface Contexts {
  readonly current?: string;
  readonly contexts: Readonly<Record<string, BrokerContext>>;
}

/** `${XDG_CONFIG_HOME:-~/.config}/trunkline/config.json`. */
export function contextFile(environment: Readonly<Record<string, string | undefined>>): string {
  return join(environment['XDG_CONFIG_HOME'] || join(homedir(), '.config'), 'trunkline', 'config.json');
}

/** None when there is no file. Throws Fault when it is not what this program writes. */
export async function readContexts(path: string): Promise<Contexts> {
  const text = await readTextFile(path).catch((reason: unknown) => {
    if (reason instanceof TextFileError && reason.code === 'NOT_FOUND') return undefined;
    throw reason;
  });
  return text === undefined || text.trim() === '' ? { contexts: {} } : parseContexts(text, path);
}

export function parseContexts(text: string, path: string): Contexts {
  const wrong = (what: string): Fault =>
    new Fault(`${path}: ${what}; fix the file, or delete it and set the contexts again`);
  const read = parseJsonText(text, path);
  if (!isRecord(read) || !isRecord(read['contexts'])) throw wrong('it has no "contexts"');
  const { current, contexts } = read;
  if (current !== undefined && typeof current !== 'string') throw wrong('"current" is not a name');
  for (const [name, context] of Object.entries(contexts)) {
    const fault = contextFault(context);
    if (fault !== undefined) throw wrong(`context ${name}: ${fault}`);
  }
  return read as unknown as Contexts;
}

function contextFault(context: unknown): string | undefined {
  if (!isRecord(context)) return 'it is not an object';
  const { brokers, tls, sasl } = context;
  if (!Array.isArray(brokers) || brokers.length === 0 || !brokers.every((broker) => typeof broker === 'string')) {
    return '"brokers" is not a list of host:port';
  }
  if (tls !== undefined && !(isRecord(tls) && ['string', 'undefined'].includes(typeof tls['ca']))) {
    return '"tls" is neither {} nor { "ca": path }';
  }
  if (sasl === undefined) return undefined;
  const isWhole = isRecord(sasl) && typeof sasl['username'] === 'string' && typeof sasl['password'] === 'string';
  if (!isWhole) return '"sasl" lacks username or password';
  return MECHANISMS.some((mechanism) => mechanism === sasl['mechanism'])
    ? undefined
    : `"mechanism" is none of ${MECHANISMS.join(', ')}`;
}

/** Written beside it and put in its place: readable for its owner alone at every moment. */
export async function writeContexts(path: string, contexts: Contexts): Promise<void> {
  await mkdir(dirname(path), { recursive: true, mode: 0o700 });
  const beside = `${path}.${process.pid}`;
  try {
    await writeFile(beside, `${JSON.stringify(contexts, null, 2)}\n`, { mode: 0o600 });
    await chmod(beside, 0o600); // Where it was there already.
    await rename(beside, path);
  } finally {
    await rm(beside, { force: true });
  }
}
