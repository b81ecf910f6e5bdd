// A real Redis behind a mock network, whose disk syncs are mocks too.
import { execFileSync } from 'node:child_process';
import { rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { Role } from './measure.mjs';
import { startRedis, tempDirectory, whyNoProgram } from './servers.mjs';

const SYNC_US = 2_000;
const ROUND_TRIP_MS = 0.5;
const SOURCE = join(import.meta.dirname, '../programs/mock-sync.c');

export const whyNoMocks = () => whyNoProgram('gcc');

/** @type {(settings: string[]) => Promise<{ port: number, pid: number, countSyncs(): number, stop(): Promise<void> }>} */
export async function startMockRemoteRedis(settings) {
  const directory = tempDirectory('mock-sync');
  process.once('exit', () => rmSync(directory, { recursive: true, force: true }));
  const env = { LD_PRELOAD: join(directory, 'mock-sync.so'), SYNC_COUNTER: join(directory, 'syncs') };
  execFileSync('gcc', ['-shared', '-fPIC', `-DSYNC_US=${SYNC_US}`, '-o', env.LD_PRELOAD, SOURCE]);
  const server = await startRedis(settings, env);
  const network = new Role('mock-network.mjs', { port: server.port, roundTripMs: ROUND_TRIP_MS });
  return {
    port: await network.next(),
    pid: server.pid,
    countSyncs: () => statSync(env.SYNC_COUNTER).size,
    stop: () => network.stop().then(() => server.stop()),
  };
}
