import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type PostgresServer, freePort } from '@trunkline/test-support';
import { startProgram } from '../../../../examples/other-brokers.js';

/** PgBouncer in transaction mode. It rotates and resets its connections, so any reliance on a session fails. */
export async function startPgBouncer(server: PostgresServer): Promise<PostgresServer> {
  const port = await freePort();
  const dir = mkdtempSync(join(tmpdir(), 'trunkline-pgbouncer-'));
  const settings = [
    '[databases]',
    `postgres = host=127.0.0.1 port=${new URL(server.url).port} user=postgres`,
    '[pgbouncer]',
    'listen_addr = 127.0.0.1',
    `listen_port = ${port}`,
    'unix_socket_dir =',
    'auth_type = any',
    'pool_mode = transaction',
    'default_pool_size = 8',
    'server_round_robin = 1',
    'server_reset_query_always = 1',
    ...(process.getuid?.() === 0 ? ['user = nobody'] : []), // It does not run as root.
  ];
  const file = join(dir, 'pgbouncer.ini');
  writeFileSync(file, `${settings.join('\n')}\n`);
  try {
    const close = await startProgram('pgbouncer', [file], /process up/);
    return { url: `postgres://postgres@127.0.0.1:${port}/postgres`, close };
  } finally {
    rmSync(dir, { recursive: true });
  }
}
