import { type Logger, isFirstTime } from '@trunkline/kernel';
import type { Connection } from '../connection/connection.js';
import { isPermissionError } from '../errors.js';
import type { RedisSettings } from '../options.js';
import { workerScript } from '../script.js';

/** The member whose score is the time of the last scan. It is not a valid channel name. */
const SCANNED = ':scanned';
/** A scan can miss a channel that is being created, or moved to another node, so it removes only names this old. */
const UNSEEN_MS = 86_400_000;

/** Keys: the index. Arguments: the time, the time up to which other members are removed, then the members to add. */
const ADD = workerScript(
  `for at = 3, #ARGV do redis.call('ZADD', KEYS[1], ARGV[1], ARGV[at]) end
return redis.call('ZREMRANGEBYSCORE', KEYS[1], '-inf', ARGV[2])`,
  '',
);

export interface ScannedNames {
  readonly names: readonly string[];
  /** In ms since 1970, or 0 if there was no scan. */
  readonly scannedAtMs: number;
}

/** The stored names of the channels. It lacks those that restricted users have created since the last scan. */
export class ChannelIndex {
  readonly #pending = new Set<string>();
  #nextWrite: Promise<void> | undefined;

  constructor(
    private readonly connection: Connection,
    private readonly key: string,
    private readonly settings: Pick<RedisSettings, 'clock'>,
    private readonly logger: Logger,
  ) {}

  /** The names of one event-loop tick share a command. Never rejects: `flush` retries after an outage. */
  add(channel: string): Promise<void> {
    this.#pending.add(channel);
    return (this.#nextWrite ??= Promise.resolve().then(() => this.flush()));
  }

  async flush(): Promise<void> {
    const names = [...this.#pending];
    this.#pending.clear();
    this.#nextWrite = undefined;
    if (names.length === 0) return;
    try {
      await this.#write(names, this.settings.clock.nowMs(), 0);
    } catch (reason) {
      if (isPermissionError(reason)) this.#logDenial();
      else for (const name of names) this.#pending.add(name);
    }
  }

  /** It is empty for a user who may not read it. */
  async read(): Promise<ScannedNames> {
    try {
      const reply = await this.connection.command('zrange', [this.key, 0, -1, 'WITHSCORES']);
      const values = (reply as readonly string[]).flat();
      const marker = values.indexOf(SCANNED);
      return {
        names: values.filter((_, at) => at % 2 === 0 && at !== marker),
        scannedAtMs: marker === -1 ? 0 : Number(values[marker + 1]),
      };
    } catch (reason) {
      if (isPermissionError(reason)) return { names: [], scannedAtMs: 0 };
      throw reason;
    }
  }

  /** Shares a scan with other processes. If that fails, they scan for themselves. */
  saveScan({ names, scannedAtMs }: ScannedNames): void {
    // A tool that was given the wrong database or prefix must leave no key there.
    if (names.length > 0) this.#write([...names, SCANNED], scannedAtMs, scannedAtMs - UNSEEN_MS).catch(() => {});
  }

  /** It sends the script's text, because a server that lacks the script would add a round trip to a start. */
  async #write(members: readonly string[], atMs: number, removeUntilMs: number): Promise<void> {
    await this.connection.command('eval', [ADD.lua, 1, this.key, atMs, removeUntilMs, ...members]);
  }

  #logDenial(): void {
    if (!isFirstTime(this)) return;
    const effect = 'so the console and the CLI may list its new channels up to an hour late';
    this.logger.info(`the Redis user may not write ${this.key}, ${effect}; add the ACL rule "~${this.key}"`);
  }
}
