import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { S3Credentials } from '@trunkline/claims';
import { freePort, until } from '@trunkline/test-support';
import { AwsClient } from 'aws4fetch';
import { afterTest } from './fixture.js';

export const hasSeaweed = spawnSync('weed', ['version']).status === 0;

/** Starts SeaweedFS with one user and one bucket, until the test ends. */
export async function startSeaweed(dir: string, bucket: string, credentials: S3Credentials) {
  mkdirSync(dir);
  const keys = [{ accessKey: credentials.accessKeyId, secretKey: credentials.secretAccessKey }];
  const identities = [{ name: 'backups', credentials: keys, actions: ['Admin', 'Read', 'Write', 'List'] }];
  writeFileSync(join(dir, 's3.json'), JSON.stringify({ identities }));
  const flags: Record<string, unknown> = {
    dir,
    ip: '127.0.0.1',
    s3: true,
    's3.config': 's3.json',
    's3.port.iceberg': 0,
    's3.localSocket': 's3.sock',
    'filer.localSocket': 'filer.sock',
    'master.peers': 'none',
    'master.telemetry': false,
    'master.volumeSizeLimitMB': 64,
    'volume.max': 32,
  };
  for (const role of ['master', 'volume', 'filer', 's3']) {
    for (const flag of ['port', 'port.grpc']) flags[`${role}.${flag}`] = await freePort();
  }
  const args = Object.entries(flags).map((flag) => `-${flag.join('=')}`);
  const child = spawn('weed', ['-logtostderr', 'server', ...args], { cwd: dir, stdio: 'ignore' });
  const exited = once(child, 'exit');
  afterTest(() => (child.kill('SIGKILL'), exited));
  const endpoint = `http://127.0.0.1:${String(flags['s3.port'])}`;
  const client = new AwsClient({ ...credentials, service: 's3', region: 'us-east-1', retries: 0 });
  const put = async (path: string, body = '') =>
    (await client.fetch(`${endpoint}/${bucket}${path}`, { method: 'PUT', body })).ok;
  await until('the bucket exists', () => put(''), 90_000);
  return { endpoint, put };
}
