import { TrunklineError } from '@trunkline/bus/engine';
import { type Logger, asError } from '@trunkline/kernel';
import { untraced } from '@trunkline/platform';
import type { Cluster } from 'ioredis';
import type { Connection } from './connection.js';
import { asTrunklineError, isPermissionError } from '../errors.js';
import type { RedisSettings } from '../options.js';

const MIN_VERSION = [7, 0];
const MIN_WAITAOF_VERSION = [7, 2];

/** Checks the version and the eviction policy of the server. In a cluster, each master has settings of its own. */
export class ServerCheck {
  /** The addresses of the masters that have been checked. */
  readonly #checked = new Set<string>();

  constructor(
    private readonly settings: RedisSettings,
    private readonly logger: Logger,
  ) {}

  /** Throws `ENGINE_REFUSED` if a server is too old, and warns if its eviction policy may delete the engine's keys. */
  async run(connection: Connection): Promise<void> {
    const { client } = connection;
    if ('nodes' in client) await Promise.all(this.#checkNewMasters(client));
    else await this.#check(this.settings.where, connection.command('info', []), false);
  }

  /** Checks the masters that the connection discovers from now on: added nodes and promoted replicas. */
  watch({ client }: Connection): void {
    if (!('nodes' in client)) return;
    client.on('refresh', () => {
      for (const check of this.#checkNewMasters(client)) {
        check.catch((reason: unknown) => this.logger.error(asError(reason).message));
      }
    });
  }

  #checkNewMasters(cluster: Cluster): Promise<void>[] {
    return cluster.nodes('master').flatMap((node) => {
      const where = `${node.options.host}:${node.options.port}`;
      if (this.#checked.has(where)) return [];
      this.#checked.add(where);
      return [
        this.#check(
          where,
          untraced(() => node.info()),
          true,
        ),
      ];
    });
  }

  async #check(where: string, reply: Promise<unknown>, isCluster: boolean): Promise<void> {
    let info: string;
    try {
      info = String(await reply);
    } catch (reason) {
      const error = asTrunklineError(reason, where);
      // A cluster serves its other slots while one master is unreachable.
      if (!isPermissionError(error) && !isCluster) throw error;
      const cause = isPermissionError(error) ? `Redis at ${where}: the user may not run INFO` : error.message;
      return this.logger.warn(`${cause}, so check yourself that maxmemory-policy is noeviction`);
    }
    checkInfo(info, where, this.settings.waitAof, this.logger);
  }
}

function checkInfo(info: string, where: string, waitAof: number, logger: Logger): void {
  if (/^(redis|server)_mode:sentinel/m.test(info)) {
    const name = /^master0:name=([^,]+)/m.exec(info)?.[1] ?? 'NAME';
    const advice = `use redis({ sentinel: { name: '${name}', nodes } }), or in the CLI add ?sentinel=${name} to the address`;
    throw new TrunklineError('ENGINE_REFUSED', `Redis at ${where} is a sentinel, which stores no data; ${advice}`);
  }
  // Valkey reports the Redis version that it is compatible with.
  const version = /^redis_version:(\d+)\.(\d+)/m.exec(info);
  const found = [Number(version?.[1]), Number(version?.[2])];
  const [needed, why] = waitAof > 0 ? [MIN_WAITAOF_VERSION, ' for waitAof'] : [MIN_VERSION, ''];
  if (version !== null && isOlder(found, needed)) {
    const detail = `Redis at ${where} is ${found.join('.')}; ${needed.join('.')} or newer is needed${why}`;
    throw new TrunklineError('ENGINE_REFUSED', detail);
  }
  const policy = /^maxmemory_policy:(\S+)/m.exec(info)?.[1] ?? 'noeviction';
  if (policy === 'noeviction') return;
  logger.warn(
    `Redis at ${where} has maxmemory-policy ${policy} and may evict messages when its memory is full; set it to noeviction`,
    { policy },
  );
}

function isOlder(found: readonly number[], needed: readonly number[]): boolean {
  const [major = 0, minor = 0] = found;
  const [neededMajor = 0, neededMinor = 0] = needed;
  return major < neededMajor || (major === neededMajor && minor < neededMinor);
}
