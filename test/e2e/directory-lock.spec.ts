import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { NodeDisk } from '@trunkline/platform';

const APP = 'test/e2e/directory-lock-app.mjs';
const KINDS = {
  'with SQLite': (path: string) => [APP, path],
  'without SQLite': (path: string) => ['--no-experimental-sqlite', APP, path],
  'release 0.1.0': (path: string) => [APP, path, 'sqlite'],
};
type Kind = keyof typeof KINDS;
const CURRENT: Kind[] = ['with SQLite', 'without SQLite'];

/** Like a container, a process in its own namespaces shares nothing with the others but the volume. */
const CONTAINER = ['unshare', '--map-root-user', '--net', '--pid', '--fork', '--kill-child', '--mount-proc'];
const hasContainers = spawnSync(CONTAINER[0]!, [...CONTAINER.slice(1), 'flock', '--help']).status === 0;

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

async function start(kind: Kind, prefix: readonly string[] = []) {
  const [command, ...args] = [...prefix, process.execPath, ...KINDS[kind](path)];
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

async function expectExclusion(holderKind: Kind, rivalKind: Kind, prefix?: readonly string[]): Promise<void> {
  const [holder, rival] = await Promise.all([start(holderKind), start(rivalKind, prefix)]);
  expect(await holder.send('lock')).toBe('ok');
  expect(await rival.send('lock')).toBe('ELOCKED');
  expect(await rival.send('lock')).toBe('ELOCKED');
  await holder.kill();
  expect(await rival.send('lock')).toBe('ok');
}

const pairs = CURRENT.flatMap((holder) => CURRENT.map((rival): [Kind, Kind] => [holder, rival]));

describe('the directory lock', () => {
  it.each<[Kind, Kind]>([...pairs, ['with SQLite', 'release 0.1.0'], ['release 0.1.0', 'with SQLite']])(
    'of a process %s excludes a process %s until it is killed',
    (holder, rival) => expectExclusion(holder, rival),
  );

  (process.platform === 'linux' ? it : it.skip)(
    'of release 0.1.0 excludes a process without SQLite (needs Linux)',
    () => expectExclusion('release 0.1.0', 'without SQLite'),
  );

  (hasContainers ? it : it.skip).each(pairs)(
    'of a process %s excludes a container %s (needs Linux namespaces and flock)',
    async (holder, rival) => {
      if (holder !== rival) {
        const earlier = await start('without SQLite');
        await earlier.send('lock');
        await earlier.kill();
      }
      await expectExclusion(holder, rival, CONTAINER);
    },
  );

  it('is granted to exactly one of several concurrent processes', async () => {
    const contenders = await Promise.all([...CURRENT, ...CURRENT].map((kind) => start(kind)));
    for (let round = 0; round < 20; round++) {
      const outcomes = await Promise.all(contenders.map((contender) => contender.send('lock')));
      expect(outcomes.map(String).toSorted()).toEqual(['ELOCKED', 'ELOCKED', 'ELOCKED', 'ok']);
      await contenders[outcomes.indexOf('ok')]!.send('release');
    }
  });

  it.each(CURRENT)('does not keep a process %s alive', async (kind) => {
    const holder = await start(kind);
    expect(await holder.send('lock')).toBe('ok');
    expect(await holder.endInput()).toEqual([0, null]);
  });

  it('covers every path to the directory, but not a copy of it', async () => {
    await (await start('without SQLite')).send('lock');
    symlinkSync(join(path, '..'), join(root, 'link'));
    cpSync(join(path, '..'), join(root, 'copy'), { recursive: true });
    await expect(new NodeDisk().lock(join(root, 'link', '.lock'))).rejects.toMatchObject({ code: 'ELOCKED' });
    await (await new NodeDisk().lock(join(root, 'copy', '.lock'))).release();
  });
});
