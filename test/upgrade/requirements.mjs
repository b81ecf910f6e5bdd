import { spawnSync } from 'node:child_process';
import { postgresFolder } from '../../libs/test-support/src/postgres-folder.ts';

/** The reason to skip tests that need a missing server. In CI nothing is skipped, so those tests fail instead. */
const unless = (isInstalled, name) => (isInstalled || process.env.CI ? undefined : `${name} is missing`);

export const whyNoRedis = unless(spawnSync('redis-server', ['--version']).status === 0, 'redis-server');
export const whyNoPostgres = unless(postgresFolder() !== undefined, 'postgresql');
