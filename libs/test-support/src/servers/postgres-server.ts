import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { chownSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { postgresFolder } from '../postgres-folder.js';
import { freePort } from '../ports.js';
import { until } from '../until.js';

/** The user `nobody`. PostgreSQL does not run as root, but containers often do. */
const NOBODY = 65_534;

/** A real PostgreSQL server on 127.0.0.1 with a temporary data directory. */
export interface PostgresServer {
  /** `postgres://postgres@127.0.0.1:port/postgres`. */
  readonly url: string;
  close(): Promise<void>;
}

/** Starts PostgreSQL on a free port, as an unprivileged user. Rejects with its output if it does not start. */
export async function startPostgres(): Promise<PostgresServer> {
  const folder = postgresFolder();
  if (folder === undefined) throw new Error('PostgreSQL is missing: apt-get install postgresql');
  const data = mkdtempSync(join(tmpdir(), 'trunkline-postgres-'));
  const user = process.getuid?.() === 0 ? { uid: NOBODY, gid: NOBODY } : {};
  if (user.uid !== undefined) chownSync(data, user.uid, user.gid);
  const options = { ...user, cwd: data, env: { PATH: process.env['PATH'], LC_ALL: 'C.UTF-8' } };
  const port = await freePort();
  const made = spawnSync(
    join(folder, 'initdb'),
    ['-D', data, '-U', 'postgres', '-A', 'trust', '-E', 'UTF8', '-N'],
    options,
  );
  let log = `${String(made.stdout)}${String(made.stderr)}`;
  let server: ChildProcess | undefined;
  const orphaned = (): void => {
    server?.kill('SIGKILL');
    rmSync(data, { recursive: true, force: true });
  };
  process.once('exit', orphaned);
  const close = async (): Promise<void> => {
    const child = server;
    if (child !== undefined && child.exitCode === null && child.signalCode === null) {
      const ended = new Promise((resolve) => child.once('exit', resolve));
      child.kill('SIGQUIT'); // Immediate shutdown, including its child processes.
      await ended;
    }
    process.off('exit', orphaned);
    rmSync(data, { recursive: true, force: true });
  };
  if (made.status === 0) {
    const settings = ['-p', String(port), '-h', '127.0.0.1', '-k', data, '-c', 'fsync=off'];
    server = spawn(join(folder, 'postgres'), ['-D', data, ...settings], {
      ...options,
      stdio: ['ignore', 'ignore', 'pipe'],
    });
    server.stderr?.on('data', (text: Buffer) => (log = `${log}${text.toString()}`.slice(-64_000)));
    await until('PostgreSQL accepts connections', () => server?.exitCode !== null || log.includes('ready to accept'));
    if (server.exitCode === null) return { url: `postgres://postgres@127.0.0.1:${port}/postgres`, close };
  }
  await close();
  throw new Error(`PostgreSQL did not start:\n${log}`);
}
