import { type Command, InvalidArgumentError, Option } from 'commander';
import type { Host } from '../core/host.js';
import type { CommonOptions, Session } from '../core/session.js';
import { POSITION_HELP, type Position, parseDuration, parsePosition } from '../core/time.js';

/** The implementation of a command. */
export type CommandHandler<Args extends readonly unknown[]> = (session: Session, ...args: Args) => Promise<void>;

const hosts = new WeakMap<Command, Host>();

/** Makes the commands of a program use the streams, environment and signals of `host`. */
export function attachHost(program: Command, host: Host): void {
  hosts.set(program, host);
  program.configureOutput({
    writeOut: (text) => void host.stdout.write(text),
    writeErr: (text) => void host.stderr.write(text),
  });
}

function hostOf(command: Command): Host {
  return command.parent === null ? (hosts.get(command) ?? process) : hostOf(command.parent);
}

function topLevelName(command: Command): string {
  return command.parent?.parent ? topLevelName(command.parent) : command.name();
}

/** Creates a commander action that loads the command on demand, runs it, and closes everything that it opened. */
export function lazyAction<Args extends readonly unknown[]>(
  load: () => Promise<CommandHandler<Args>>,
): (...args: [...Args, Command]) => Promise<void> {
  return async (...args) => {
    const command = args.at(-1) as Command;
    const { Session } = await import('../core/session.js');
    const { Shutdown } = await import('../core/shutdown.js');
    const { sessionFor } = await import('../core/server-choice.js');
    const run = await load();
    const shutdown = new Shutdown();
    const host = hostOf(command);
    shutdown.listen(host);
    try {
      const session = new Session(command.optsWithGlobals<CommonOptions>(), shutdown, host);
      await run(await sessionFor(session, topLevelName(command), args[0]), ...(args.slice(0, -1) as unknown as Args));
    } catch (reason) {
      // Errors caused by the shutdown are not reported. The signal handler exits the process.
      if (shutdown.signal.aborted) await new Promise(() => {});
      throw reason;
    } finally {
      await shutdown.cleanup();
    }
  };
}

export function contractsOption(): Option {
  const description = 'compiled module that exports contracts; protobuf payloads are then JSON; repeatable';
  return new Option('--contracts <module>', description).argParser(collect);
}

export function duration(text: string): number {
  const durationMs = parseDuration(text);
  if (durationMs === undefined) throw new InvalidArgumentError('Expected a duration such as 500ms, 30s, 5m, 2h or 7d.');
  return durationMs;
}

export function position(text: string): Position {
  const found = parsePosition(text, Date.now());
  if (found === undefined) throw new InvalidArgumentError(`Expected ${POSITION_HELP}.`);
  return found;
}

/** Creates a parser for integers from `min` to `max`. */
export function integer(min: number, max = 1_000_000_000): (text: string) => number {
  return (text) => {
    const value = Number(text);
    if (/^\d{1,10}$/.test(text) && value >= min && value <= max) return value;
    throw new InvalidArgumentError(`Expected an integer from ${min} to ${max}.`);
  };
}

/** Collects repeated `name=value` options. The last value for a name wins. */
export function pairs(text: string, previous: Readonly<Record<string, string>> = {}): Record<string, string> {
  return { ...previous, ...Object.fromEntries(pairList(text)) };
}

/** Collects repeated `name=value` options in order, and keeps duplicate names. */
export function pairList(
  text: string,
  previous: readonly (readonly [string, string])[] = [],
): (readonly [string, string])[] {
  const at = text.indexOf('=');
  if (at < 1) throw new InvalidArgumentError('Expected name=value.');
  return [...previous, [text.slice(0, at), text.slice(at + 1)]];
}

/** Collects the values of a repeated option. */
export function collect(text: string, previous: readonly string[] = []): string[] {
  return [...previous, text];
}

/** Parses `100/1m`. */
export function rate(text: string): { readonly count: number; readonly perMs: number } {
  const [count, time, further] = text.split('/');
  if (time === undefined || further !== undefined) throw new InvalidArgumentError('Expected a rate such as 100/1m.');
  return { count: integer(1, 100_000)(count!), perMs: duration(time) };
}

/** Makes a parser also accept `none`. */
export function orNone<T>(parse: (text: string) => T): (text: string) => T | 'none' {
  return (text) => (text === 'none' ? text : parse(text));
}

/** Adds the options of a list that is ordered by `key`. */
export function withPageOptions(command: Command, key: 'id' | 'name'): Command {
  return command
    .option('-n, --limit <number>', 'maximum number of rows', integer(1, 1_000), 100)
    .option(`--after <${key}>`, `start after this ${key}`);
}

/** Adds the options that replace the payload of a job or a schedule. */
export function withPayloadOptions(command: Command): Command {
  return command
    .option('--payload <value>', 'the new payload')
    .addOption(new Option('--payload-file <path>', 'read the new payload from a file').conflicts('payload'))
    .addOption(contractsOption());
}
