import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { freePort, startProcess, until } from '@trunkline/test-support';
import { childrenOf, isAlive } from './processes.js';

function isListening(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1');
    socket.once('connect', () => resolve(true)).once('error', () => resolve(false));
    socket.once('connect', () => socket.destroy());
  });
}

describe('a demo that is killed with SIGKILL', () => {
  let dataDir: string;
  let ports: number[];
  const leftovers = new Set<number>();
  beforeEach(async () => {
    dataDir = mkdtempSync(join(tmpdir(), 'trunkline-orphans-'));
    ports = await Promise.all([freePort(), freePort(), freePort(), freePort()]);
  });
  afterEach(() => {
    for (const pid of leftovers) if (isAlive(pid)) process.kill(pid, 'SIGKILL');
    leftovers.clear();
    rmSync(dataDir, { recursive: true, force: true });
  });
  const environment = (): Record<string, string> => ({
    TRUNKLINE_PORT: String(ports[0]),
    EMAIL_PORT: String(ports[1]),
    QUERY_PORT: String(ports[2]),
    INBOX_PORT: String(ports[3]),
    TRUNKLINE_DATA_DIR: dataDir,
    QUERY_ROWS: '1000',
  });

  it('leaves no process or open port behind, and its broker shuts down gracefully', async () => {
    const demo = await startProcess('apps/demo/dist/main.js', [], environment());
    const services = childrenOf(demo.child.pid!);
    for (const pid of services) leftovers.add(pid);
    expect(services).toHaveLength(3);
    await demo.kill();
    await until('the services have exited', () => !services.some(isAlive), 20_000);
    // The threads and sockets of a process can outlive its main thread for a moment.
    await until(
      'all ports are closed',
      async () => !(await Promise.all(ports.map(isListening))).includes(true),
      20_000,
    );
    // The clean-shutdown marker lets the next start skip log recovery.
    expect(readdirSync(join(dataDir, 'broker'))).toContain('.kafka_cleanshutdown');
  });
});
