// Jest's global setup: builds the image from the packed package, if a Docker engine is given.
import { execFileSync } from 'node:child_process';
import { dirname, join } from 'node:path';
import pack from '../package/pack.mjs';
import setUp from '../jest/global-setup.mjs';
import { childEnvironment, whyNoDocker } from './given.mjs';

export default function buildImage() {
  setUp();
  if (whyNoDocker() !== undefined) return;
  const env = { ...childEnvironment(), DOCKER_BUILDKIT: '1' };
  const docker = (args, cwd) => execFileSync('docker', args, { cwd, env, stdio: 'pipe' });
  docker(['version']);
  pack();
  const dir = dirname(process.env.TRUNKLINE_TARBALL);
  // With -m, the files get the current time. npm gives all the same one, and BuildKit then misses changes of equal size.
  execFileSync('tar', ['-xzmf', process.env.TRUNKLINE_TARBALL, '-C', dir]);
  const image = `trunkline-broker:test-${Date.now()}`;
  docker(['build', '-f', 'apps/broker/Dockerfile', '-t', image, '.'], join(dir, 'package'));
  process.once('exit', () => docker(['rmi', '--force', image]));
  process.env.TRUNKLINE_BUILT_IMAGE = image;
}
