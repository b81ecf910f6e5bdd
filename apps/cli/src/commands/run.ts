import { type Command, InvalidArgumentError, Option } from 'commander';
import type { Host } from '../core/host.js';
import type { CommonOptions, Session } from '../core/session.js';
import { PLACES, type Place, parseDuration, parsePlace } from '../core/time.js';

/** What a command does, once it is known which one it is. */
export type Run<Given extends readonly unknown[]> = (session: Session, ...given: Given) => Promise<void>;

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

/** An action for commander: everything that a command needs is loaded when it runs, and closed when it is through. */
export function running<Given extends readonly unknown[]>(
  load: () => Promise<Run<Given>>,
): (...given: [...Given, Command]) => Promise<void> {
  return async (...given) => {
    const command = given.at(-1) as Command;
    const [{ Session }, { Ending }, run] = await Promise.all([
      import('../core/session.js'),
      import('../core/ending.js'),
      load(),
    ]);
    const ending = new Ending();
    const host = hostOf(command);
    ending.listen(host);
    try {
      await run(
        new Session(command.optsWithGlobals<CommonOptions>(), ending, host),
        ...(given.slice(0, -1) as unknown as Given),
      );
    } catch (reason) {
      // What fails because the process is ending has nothing to say.
      if (ending.signal.aborted) await new Promise(() => {});
      throw reason;
    } finally {
      await ending.tidy();
    }
  };
}

export function contractsOption(): Option {
  const description = 'compiled module that exports contracts; protobuf payloads are then JSON; repeatable';
  return new Option('--contracts <module>', description).argParser(many);
}

export function duration(text: string): number {
  const durationMs = parseDuration(text);
  if (durationMs === undefined) throw new InvalidArgumentError('Expected a duration such as 500ms, 30s, 5m, 2h or 7d.');
  return durationMs;
}

export function place(text: string): Place {
  const found = parsePlace(text, Date.now());
  if (found === undefined) throw new InvalidArgumentError(`Expected ${PLACES}.`);
  return found;
}

/** A whole number from `least` up. */
export function count(least: number, most = 1_000_000_000): (text: string) => number {
  return (text) => {
    const value = Number(text);
    if (/^\d{1,10}$/.test(text) && value >= least && value <= most) return value;
    throw new InvalidArgumentError(`Expected an integer from ${least} to ${most}.`);
  };
}

/** `name=value`, as often as it is said. */
export function pairs(text: string, before: Readonly<Record<string, string>> = {}): Record<string, string> {
  return { ...before, ...Object.fromEntries(pairList(text)) };
}

/** Like `pairs`, but a name may repeat. */
export function pairList(
  text: string,
  before: readonly (readonly [string, string])[] = [],
): (readonly [string, string])[] {
  const at = text.indexOf('=');
  if (at < 1) throw new InvalidArgumentError('Expected name=value.');
  return [...before, [text.slice(0, at), text.slice(at + 1)]];
}

/** As often as it is said. */
export function many(text: string, before: readonly string[] = []): string[] {
  return [...before, text];
}
