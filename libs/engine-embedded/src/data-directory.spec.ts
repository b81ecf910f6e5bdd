import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { folder } from '@trunkline/claims';
import { itUnless, whyNotPosix } from '@trunkline/test-support';
import { Backups } from './backups.js';
import { embedded } from './embedded.js';
import type { EmbeddedEngine } from './engine.js';

let root: string;
beforeEach(() => void (root = mkdtempSync(join(tmpdir(), 'trunkline-directory-'))));
afterEach(() => rmSync(root, { recursive: true, force: true }));

const modeOf = (...path: string[]) => statSync(join(root, ...path)).mode & 0o777;
const gitIgnoreOf = (dir: string) => {
  const path = join(root, dir, '.gitignore');
  return existsSync(path) ? readFileSync(path, 'utf8') : undefined;
};

function directoryWith(dir: string, file: string): string {
  mkdirSync(join(root, dir));
  writeFileSync(join(root, dir, file), 'mine\n');
  return join(root, dir);
}

async function run(engine: EmbeddedEngine, use?: (engine: EmbeddedEngine) => Promise<unknown>): Promise<void> {
  await engine.start();
  try {
    await use?.(engine);
  } finally {
    await engine.close();
  }
}

itUnless(
  whyNotPosix('file modes'),
  'closes a new or restored directory to other users, but not its parents',
  async () => {
    const backups = new Backups(folder(join(root, 'backups')));
    await run(embedded({ dataDir: join(root, 'parent/new') }), (engine) => backups.create(engine));
    await backups.restore({ dataDir: join(root, 'restored') });
    mkdirSync(join(root, 'usual'));
    const usual = modeOf('usual');
    expect({ new: modeOf('parent/new'), restored: modeOf('restored'), parent: modeOf('parent') }).toEqual({
      new: usual & 0o750,
      restored: usual & 0o750,
      parent: usual,
    });
  },
);

describe('the .gitignore', () => {
  it('hides the new directory of a broker or a cluster', async () => {
    await run(embedded({ dataDir: join(root, 'broker') }));
    await run(embedded({ dataDir: join(root, 'cluster'), nodes: 1 }));
    expect({ broker: gitIgnoreOf('broker'), cluster: gitIgnoreOf('cluster') }).toEqual({
      broker: '*\n',
      cluster: '*\n',
    });
  });

  it('is added to an existing directory with the default name', async () => {
    await run(embedded({ dataDir: directoryWith('.trunkline', 'earlier') }));
    expect(gitIgnoreOf('.trunkline')).toBe('*\n');
  });

  it("hides none of the user's files, and does not replace the user's own", async () => {
    await run(embedded({ dataDir: directoryWith('data', 'seed.sql') }));
    await run(embedded({ dataDir: directoryWith('.trunkline', '.gitignore') }));
    expect({ data: gitIgnoreOf('data'), own: gitIgnoreOf('.trunkline') }).toEqual({ data: undefined, own: 'mine\n' });
  });

  it('does not prevent a restore into an emptied directory', async () => {
    const backups = new Backups(folder(join(root, 'backups')));
    await run(embedded({ memory: true }), (engine) => backups.create(engine));
    await backups.restore({ dataDir: directoryWith('emptied', '.gitignore') });
    expect(existsSync(join(root, 'emptied/meta.properties'))).toBe(true);
  });
});
