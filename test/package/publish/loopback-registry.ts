import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { freePort } from '@trunkline/test-support';
import { Project } from '../project.js';
import { installTools } from './tools.js';

/** The settings with which npm sends a request to another address than `registry`. */
const REDIRECTING_SETTING = /:registry$|^(https-)?proxy$/;

/** A Verdaccio on loopback. It has no uplink, so it serves only what a test publishes. */
export class LoopbackRegistry {
  readonly #home = new Project();
  #url = '';

  get url(): string {
    if (this.#url === '') throw new Error('the registry has not started');
    return this.#url;
  }

  async start(): Promise<void> {
    await installTools(this.#home);
    const address = `127.0.0.1:${await freePort()}`;
    const config = {
      listen: address,
      storage: './storage',
      uplinks: {},
      max_body_size: '50mb', // The default of 10 MB is less than the tarball.
      packages: { trunkline: { access: '$all', publish: '$all' } },
      web: { enable: false },
      log: { type: 'stdout', format: 'json', level: 'info' },
    };
    this.#home.write('verdaccio.yaml', JSON.stringify(config));
    // npm does not publish without a token. This Verdaccio accepts any.
    this.#home.write('user.npmrc', `//${address}/:_authToken=unused\n`);
    this.#home.write('global.npmrc', '');
    this.#home.write('publisher/package.json', '{}');
    await this.#home.start('verdaccio', ['--config', 'verdaccio.yaml']).printed(new RegExp(`http://${address}`));
    this.#url = `http://${address}/`;
  }

  /** Publishes a tarball to this registry. Rejects without sending it if anything names another destination. */
  async publish(tarball: string): Promise<void> {
    const { publishConfig } = JSON.parse(await this.#home.run('tar', '-xzOf', tarball, 'package/package.json'));
    if (publishConfig !== undefined) throw new Error(`not publishing ${tarball}: its publishConfig could redirect it`);
    // npm also reads a file in its own installation, which no flag turns off.
    const settings: Record<string, unknown> = JSON.parse(await this.#npm(['config', 'list', '--json']));
    const redirecting = Object.keys(settings).filter((name) => REDIRECTING_SETTING.test(name) && settings[name]);
    if (settings['registry'] !== this.url) redirecting.push('registry');
    if (redirecting.length > 0) throw new Error(`not publishing ${tarball}: npm has set ${redirecting.join(', ')}`);
    await this.#npm(['publish', tarball, '--loglevel=warn']);
  }

  /** Installs `trunkline` by name from this registry, after its dependencies from the machine's usual one. */
  async installInto(project: Project): Promise<void> {
    const manifest = JSON.parse(await this.#npm(['view', 'trunkline', '--json']));
    const peers = Object.entries(manifest.peerDependencies).filter(
      ([name]) => !manifest.peerDependenciesMeta[name]?.optional,
    );
    const own = JSON.parse(project.read('package.json')).dependencies;
    const needed = [...Object.entries({ ...manifest.dependencies, ...manifest.optionalDependencies }), ...peers];
    const missing = needed.filter(([name]) => !(name in own));
    await project.run('npm', 'install', ...missing.map((dependency) => dependency.join('@')));
    // npm would look up even the installed peers in this registry, so the last command checks them instead.
    await this.#npm(['install', 'trunkline', '--legacy-peer-deps'], project.dir);
    await project.run('npm', 'install', '--omit-lockfile-registry-resolved=false');
  }

  close(): Promise<void> {
    return this.#home.close();
  }

  /** Runs npm against this registry, without the machine's variables, settings, credentials and cache. */
  async #npm(args: string[], cwd = join(this.#home.dir, 'publisher')): Promise<string> {
    const home = this.#home.dir;
    const flags = [
      `--registry=${this.url}`,
      `--userconfig=${join(home, 'user.npmrc')}`,
      `--globalconfig=${join(home, 'global.npmrc')}`,
      `--prefix=${cwd}`, // Otherwise npm searches the parent directories for a workspace and its .npmrc.
      '--no-audit',
      '--no-update-notifier',
    ];
    const env = { PATH: process.env['PATH'], HOME: home };
    return (await promisify(execFile)('npm', [...args, ...flags], { cwd, env })).stdout;
  }
}
