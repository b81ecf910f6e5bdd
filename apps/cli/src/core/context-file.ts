import { chmod, mkdir, rename, rm, writeFile } from 'node:fs/promises';
import { homedir } from 'node:os';
import { dirname, join } from 'node:path';
import { asError } from '@trunkline/kernel';
import { TextFileError, parseJsonText, readTextFile, retryWhileBusy } from '@trunkline/platform';
import { CliError } from './errors.js';
import { isRecord } from './json.js';

export const MECHANISMS = ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512'] as const;

/** Saved broker addresses and credentials. */
export interface BrokerContext {
  /** `host:port`, or `unix:/path`. */
  readonly brokers: readonly string[];
  /** `ca` is the path of a PEM file of certificate authorities. Default: the authorities that Node trusts. */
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

/** Reads the context file. A missing or empty file has no contexts. Throws CliError if the content is invalid. */
export async function readContexts(path: string): Promise<Contexts> {
  const text = await readTextFile(path).catch((reason: unknown) => {
    if (reason instanceof TextFileError && reason.code === 'NOT_FOUND') return undefined;
    throw reason;
  });
  return text === undefined || text.trim() === '' ? { contexts: {} } : parseContexts(text, path);
}

export function parseContexts(text: string, path: string): Contexts {
  const invalid = (problem: string): CliError =>
    new CliError(`${path}: ${problem}; fix the file, or delete it and set the contexts again`);
  const parsed = parseJsonText(text, path);
  if (!isRecord(parsed) || !isRecord(parsed['contexts'])) throw invalid('the "contexts" object is missing');
  const { current, contexts } = parsed;
  if (current !== undefined && typeof current !== 'string') throw invalid('"current" must be a string');
  for (const [name, context] of Object.entries(contexts)) {
    const problem = contextProblem(context);
    if (problem !== undefined) throw invalid(`context ${name}: ${problem}`);
  }
  return parsed as unknown as Contexts;
}

function contextProblem(context: unknown): string | undefined {
  if (!isRecord(context)) return 'must be an object';
  const { brokers, tls, sasl } = context;
  if (!Array.isArray(brokers) || brokers.length === 0 || !brokers.every((broker) => typeof broker === 'string')) {
    return '"brokers" must be a non-empty list of host:port';
  }
  if (tls !== undefined && !(isRecord(tls) && ['string', 'undefined'].includes(typeof tls['ca']))) {
    return '"tls" must be {} or { "ca": path }';
  }
  if (sasl === undefined) return undefined;
  const hasCredentials = isRecord(sasl) && typeof sasl['username'] === 'string' && typeof sasl['password'] === 'string';
  if (!hasCredentials) return '"sasl" requires a username and a password';
  return MECHANISMS.some((mechanism) => mechanism === sasl['mechanism'])
    ? undefined
    : `"mechanism" must be one of ${MECHANISMS.join(', ')}`;
}

/** Writes a temporary file and renames it, so that the file is never readable by anyone but its owner. */
export async function writeContexts(path: string, contexts: Contexts): Promise<void> {
  await replacePrivately(path, contexts).catch((cause: unknown) => {
    const advice = 'set XDG_CONFIG_HOME to a writable directory, or use --command-config instead of a context';
    throw new CliError(`cannot write ${path}: ${asError(cause).message}; ${advice}`, { cause });
  });
}

async function replacePrivately(path: string, contexts: Contexts): Promise<void> {
  await mkdir(dirname(path), { recursive: true, mode: 0o700 });
  const temporaryPath = `${path}.${process.pid}`;
  try {
    await writeFile(temporaryPath, `${JSON.stringify(contexts, null, 2)}\n`, { mode: 0o600 });
    await chmod(temporaryPath, 0o600); // `mode` has no effect if the file already existed.
    await retryWhileBusy(() => rename(temporaryPath, path));
  } finally {
    await rm(temporaryPath, { force: true });
  }
}
