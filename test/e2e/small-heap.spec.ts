import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { type RedisServer, describeUnless, startRedis, whyLeftOut } from '@trunkline/test-support';

const APP = fileURLToPath(new URL('small-heap-app.mjs', import.meta.url));

describeUnless(whyLeftOut('redis-server'), 'sends that are not awaited, with default limits', () => {
  let server: RedisServer;
  beforeEach(async () => void (server = await startRedis('--appendonly', 'no')));
  afterEach(async () => {
    process.kill(server.pid, 'SIGCONT');
    await server.close();
  });

  async function send(
    nodeOptions: string,
    count: number,
    stalledPid?: number,
    kind = 'job',
  ): Promise<Record<string, number>> {
    const env = { ...process.env, NODE_OPTIONS: nodeOptions };
    const args = [APP, JSON.stringify({ url: server.url, count, stalledPid, kind })];
    return JSON.parse((await promisify(execFile)(process.execPath, args, { env })).stdout) as Record<string, number>;
  }

  it.each([
    ['job', 128, 120_000],
    ['job', 256, 120_000],
    ['tracked job', 128, 40_000],
    ['large event', 128, 20_000],
    ['first large event', 128, 20_000],
  ])(
    'of the kind "%s" are rejected before they exhaust a heap of %i MB while the server stalls',
    async (kind, heapMb, count) => {
      const outcomes = await send(`--max-old-space-size=${heapMb}`, count, server.pid, kind);
      expect(outcomes['OVERLOADED']).toBeGreaterThan(0);
    },
  );

  it.each([
    [16_000, '--max-old-space-size=256'],
    [16_000, '--max-old-space-size=256 --max-semi-space-size=16'],
    [100_000, '--max-old-space-size=2048'],
  ])('all succeed in a burst of %i with %s', async (count, nodeOptions) => {
    expect(await send(nodeOptions, count)).toEqual({ stored: count, OVERLOADED: 0 });
  });
});
