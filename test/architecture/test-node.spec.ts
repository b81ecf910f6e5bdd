// scripts/node24.mjs on a Node that reports an older version, with a stand-in for npm.
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { describeUnless, whyNotPosix } from '@trunkline/test-support';

const OFFLINE = 'exit 1';
const installs = (program: string) =>
  `for spec; do :; done; bin=node_modules/\${spec%@*}/bin; mkdir -p $bin
   printf '${program}' >$bin/node; chmod +x $bin/node`;

describeUnless(whyNotPosix('shell scripts'), 'the Node of the tests', () => {
  let cwd: string;
  beforeEach(() => void (cwd = mkdtempSync(join(tmpdir(), 'trunkline-node-'))));
  afterEach(() => rmSync(cwd, { recursive: true }));

  function launch(version: string, npm: string) {
    writeFileSync(join(cwd, 'npm'), `#!/bin/sh\n${npm}`, { mode: 0o755 });
    writeFileSync(join(cwd, 'version.cjs'), `Object.defineProperty(process.versions, 'node', { value: '${version}' })`);
    const args = ['--require', './version.cjs', resolve('scripts/node24.mjs'), '-p', 'process.exitCode = 7'];
    return spawnSync(process.execPath, args, { cwd, encoding: 'utf8', env: { PATH: `${cwd}:${process.env['PATH']}` } });
  }

  it("is the system's if that is new enough", () => {
    expect(launch('26.0.0', OFFLINE)).toMatchObject({ status: 7, stdout: '7\n', stderr: '' });
  });

  it('is otherwise downloaded once', () => {
    for (const npm of [installs('#!/bin/sh\necho downloaded'), OFFLINE])
      expect(launch('20.19.0', npm)).toMatchObject({ status: 0, stdout: 'downloaded\n' });
  });

  it('says what to install if the download does not run, or fails', () => {
    expect(launch('22.3.0', installs('#!/missing/loader')).stderr).toMatch(/does not run.*Install Node 24/);
    const stderr = expect.stringMatching(/could not install.*Install Node 24/);
    expect(launch('22.3.0', OFFLINE)).toMatchObject({ status: 1, stderr });
  });
});
