import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { NodeDisk } from '@trunkline/platform';

const APP = 'test/e2e/directory-lock-app.mjs';

/** Like a container, a process in its own namespaces shares nothing with the others but the volume. */
const CONTAINER = ['unshare', '--map-root-user', '--net', '--pid', '--fork', '--kill-child', '--mount-proc'];
const hasContainers = spawnSync(CONTAINER[0]!, [...CONTAINER.slice(1), 'true']).status === 0;

let root: string;
let path: string;
const running: { kill(): Promise<void> }[] = [];

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'trunkline-lock-'));
  const dir = join(root, 'longer-than-a-socket-path'.repeat(6));
  mkdirSync(dir);
  path = join(dir, '.lock');
});
afterEach(async () => {
  await Promise.all(running.splice(0).map((contender) => contender.kill()));
  rmSync(root, { recursive: true, force: true });
});

async function start(prefix: readonly string[] = []) {
  const [command, ...args] = [...prefix, process.execPath, APP, path];
  const child = spawn(command!, args, { stdio: ['pipe', 'pipe', 'inherit'] });
  const closed = once(child, 'close');
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  const contender = {
    send: async (line: 'lock' | 'release'): Promise<unknown> => {
      child.stdin.write(`${line}\n`);
      return (await lines.next()).value;
    },
    endInput: () => (child.stdin.end(), closed),
    kill: async () => void (child.kill('SIGKILL'), await closed),
  };
  running.push(contender);
  await lines.next();
  return contender;
}

async function expectExclusion(prefix?: readonly string[]): Promise<void> {
  const [holder, rival] = await Promise.all([start(), start(prefix)]);
  expect(await holder.send('lock')).toBe('ok');
  expect(await rival.send('lock')).toBe('ELOCKED');
  expect(await rival.send('lock')).toBe('ELOCKED');
  await holder.kill();
  expect(await rival.send('lock')).toBe('ok');
}

describe('the directory lock', () => {
  const withContainers = hasContainers ? it : it.skip;

  it('excludes another process until its holder is killed', () => expectExclusion());

  withContainers('excludes a container (needs Linux namespaces)', () => expectExclusion(CONTAINER));

  it('names the flag that removes SQLite', async () => {
    const contender = await start(['env', 'NODE_OPTIONS=--no-experimental-sqlite']);
    expect(await contender.send('lock')).toBe(`cannot lock ${path}: start Node without --no-experimental-sqlite`);
  });

  it('is granted to exactly one of several concurrent processes', async () => {
    const contenders = await Promise.all(Array.from({ length: 4 }, () => start()));
    for (let round = 0; round < 20; round++) {
      const outcomes = await Promise.all(contenders.map((contender) => contender.send('lock')));
      expect(outcomes.map(String).toSorted()).toEqual(['ELOCKED', 'ELOCKED', 'ELOCKED', 'ok']);
      await contenders[outcomes.indexOf('ok')]!.send('release');
    }
  });

  it('does not keep a process alive', async () => {
    const holder = await start();
    expect(await holder.send('lock')).toBe('ok');
    expect(await holder.endInput()).toEqual([0, null]);
  });

  it('covers every path to the directory, but not a copy of it', async () => {
    await (await start()).send('lock');
    symlinkSync(join(path, '..'), join(root, 'link'));
    cpSync(join(path, '..'), join(root, 'copy'), { recursive: true });
    await expect(new NodeDisk().lock(join(root, 'link', '.lock'))).rejects.toMatchObject({ code: 'ELOCKED' });
    await (await new NodeDisk().lock(join(root, 'copy', '.lock'))).release();
  });
});
