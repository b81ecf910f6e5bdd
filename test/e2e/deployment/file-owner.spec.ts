import { spawnSync } from 'node:child_process';
import {
  chmodSync,
  chownSync,
  globSync,
  linkSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { folder } from '@trunkline/claims';
import { Backups, EmbeddedBroker } from '@trunkline/engine-embedded';
import { describeUnless, itUnless } from '@trunkline/test-support';
import { newClient } from '../cluster/recorder.js';

const BROKER = resolve('apps/broker/bin/trunkline-broker.js');
const CLI = resolve('apps/cli/bin/trunkline.js');
const SERVICE = { uid: 65_534, gid: 65_533 };
const scratch = mkdtempSync(join(tmpdir(), 'trunkline-owner-'));
const backup = join(scratch, 'backup');
afterAll(() => rmSync(scratch, { recursive: true }));

function run([program, ...args]: readonly string[], user = {}) {
  const env = { PATH: process.env['PATH'], NODE_DISABLE_COMPILE_CACHE: '1' };
  const { status, stderr } = spawnSync(program!, args, { ...user, env, encoding: 'utf8', timeout: 60_000 });
  return { status, stderr };
}

const broker = (...args: string[]) => [process.execPath, BROKER, ...args];
const format = (dir: string) => broker('format', '--data-dir', dir, '--cluster-id', 'shop', '--node-id', '1');
const restore = (dir: string) => [process.execPath, CLI, 'backup', 'restore', backup, '--data-dir', dir];

function serviceDir(): string {
  const dir = mkdtempSync(join(scratch, 'data-'));
  chownSync(dir, SERVICE.uid, SERVICE.gid);
  return dir;
}

function filesOfOthers(dir: string): string[] {
  return readdirSync(dir, { recursive: true, encoding: 'utf8' }).filter((name) => {
    const { uid, gid } = lstatSync(join(dir, name));
    return uid !== SERVICE.uid || gid !== SERVICE.gid;
  });
}

describeUnless(process.getuid?.() === 0 ? undefined : 'needs root', "in another user's data directory", () => {
  beforeAll(async () => {
    chmodSync(scratch, 0o755);
    const source = await EmbeddedBroker.start({ dataDir: join(scratch, 'source') });
    const client = newClient(source.bootstrap, 'operator');
    await client.admin().topics.create([{ name: 'orders', partitions: 2 }]);
    await client.producer().send({ topic: 'orders', value: 'a' });
    await new Backups(folder(backup)).create(source);
    await client.close();
    await source.close();
  });

  it('restore, grow and recover-quorum give their files to that user', () => {
    const dir = serviceDir();
    for (const command of [restore(dir), broker('grow', dir), broker('recover-quorum', dir, '--yes')]) {
      expect({ command, ...run(command), others: filesOfOthers(dir) }).toMatchObject({ status: 0, others: [] });
    }
  });

  it('format does too, also for the directories that it creates', () => {
    const dir = serviceDir();
    const user = ['--add-scram', 'SCRAM-SHA-256=[name=admin,password=hunter2]'];
    expect(run([...format(join(dir, 'disk/one')), ...user])).toEqual({ status: 0, stderr: '' });
    expect(readdirSync(join(dir, 'disk/one'))).toContain('meta.properties');
    expect(filesOfOthers(dir)).toEqual([]);
  });

  it('a command changes no other file, and accepts a link to the directory itself', () => {
    const [dir, outside] = [serviceDir(), mkdtempSync(join(scratch, 'outside-'))];
    writeFileSync(join(outside, 'file'), '');
    mkdirSync(join(dir, 'lost+found'));
    linkSync(join(outside, 'file'), join(dir, 'hard'));
    symlinkSync(join(outside, 'file'), join(dir, 'soft'));
    symlinkSync(dir, `${dir}-link`);
    expect(run(format(`${dir}-link`)).status).toBe(0);
    expect(filesOfOthers(dir).toSorted()).toEqual(['hard', 'lost+found', 'soft']);
  });

  it.each(['existing', 'missing'])('a command does not write through a link to an outside file that is %s', (name) => {
    const [dir, outside] = [serviceDir(), mkdtempSync(join(scratch, 'outside-'))];
    writeFileSync(join(outside, 'existing'), 'kept');
    const link = join(dir, 'meta.properties.tmp');
    symlinkSync(join(outside, name), link);
    expect(run(format(dir))).toEqual({ status: 1, stderr: expect.stringContaining(`${link} is a symbolic link`) });
    expect(readdirSync(outside)).toEqual(['existing']);
    expect(readFileSync(join(outside, 'existing'), 'utf8')).toBe('kept');
  });

  it('a command warns if it cannot change the owner', () => {
    const withoutChown = ['setpriv', '--bounding-set', '-chown', '--inh-caps', '-chown'];
    for (const command of [format, restore]) {
      const { status, stderr } = run([...withoutChown, ...command(serviceDir())]);
      expect({ status, warnings: stderr.match(/chown -R \d+:\d+/g) }).toEqual({
        status: 0,
        warnings: [`chown -R ${SERVICE.uid}:${SERVICE.gid}`],
      });
    }
  });

  const whyUnusable =
    run(broker('--version'), SERVICE).status === 0 ? undefined : 'other users cannot run the checkout';
  itUnless(whyUnusable, 'an error about permissions names the file', () => {
    const dir = serviceDir();
    run(restore(dir));
    const start = broker('start', '--data-dir', dir, '--listeners', 'PLAINTEXT://127.0.0.1:0', '--http', 'off');
    const segment = globSync('__cluster_metadata-0/*.log', { cwd: dir }).toSorted().at(-1)!;
    for (const name of ['.lock', 'meta.properties', segment]) {
      const file = join(dir, name);
      chmodSync(file, 0o600);
      chownSync(file, 0, 0);
      for (const command of [start, broker('grow', dir)]) {
        const { status, stderr } = run(command, SERVICE);
        expect({ status, stderr }).toEqual({ status: 1, stderr: expect.stringMatching(/permission denied/) });
        expect(stderr).toContain(file);
        expect(stderr).not.toMatch(/^\s+at /m);
      }
      chownSync(file, SERVICE.uid, SERVICE.gid);
    }
  });
});
