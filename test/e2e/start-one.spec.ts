import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { once } from 'node:events';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from '@jest/globals';
import { freePort, startProcess } from '@trunkline/test-support';

describe('a service that cannot start', () => {
  const dir = mkdtempSync(join(tmpdir(), 'trunkline-one-'));
  afterAll(() => rmSync(dir, { recursive: true, force: true }));
  const startupError = async (service: string, environment: Record<string, string>): Promise<string> => {
    const all = { QUERY_DATA_DIR: dir, QUERY_ROWS: '100', EMAIL_DATA_DIR: dir, ...environment };
    const started = startProcess(`apps/${service}/dist/main.js`, [], all);
    return started.then(
      async (running) => `${service} started (${await running.stop()})`,
      (reason: unknown) => (reason as Error).message,
    );
  };

  it.each(['email', 'query'])('%s: names the invalid variable', async (service) => {
    const name = `${service.toUpperCase()}_PORT`;
    const output = await startupError(service, { [name]: 'abc' });
    expect(output).toContain('exited with 1');
    expect(output.split('\n').slice(1)).toEqual([
      `${service} service: invalid settings`,
      expect.stringContaining('expected number'),
      expect.stringContaining(name),
    ]);
  });

  it.each(['email', 'query'])('%s: names the port that is in use', async (service) => {
    const name = `${service.toUpperCase()}_PORT`;
    const port = await freePort();
    const other = createServer().listen(port, '127.0.0.1');
    await once(other, 'listening');
    const output = await startupError(service, { [name]: String(port) });
    other.close();
    expect(output).toContain('exited with 1');
    expect(output).toContain(`${service} service: listen EADDRINUSE: address already in use 127.0.0.1:${port}`);
    expect(output).toContain(name);
  });

  it.each(['email', 'query'])('%s: names the unreachable broker', async (service) => {
    const port = await freePort();
    const brokers = `127.0.0.1:${port}`;
    const output = await startupError(service, { [`${service.toUpperCase()}_PORT`]: '0', TRUNKLINE_BROKERS: brokers });
    expect(output).toContain('exited with 1');
    expect(output).toContain(`${service} service: [ENGINE_UNAVAILABLE] cannot reach any broker at ${brokers}`);
  });
});
