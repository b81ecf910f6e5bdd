import { hash } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { freePort } from '@trunkline/test-support';
import { gettingStartedTests } from '../getting-started-suite.js';
import { NEST_12 } from '../nest-new.js';
import { Project, tarball } from '../project.js';
import { LoopbackRegistry } from './loopback-registry.js';

const { version } = JSON.parse(readFileSync('package.json', 'utf8'));
const registry = new LoopbackRegistry();
const scratch = new Project();

/** Stands for any other registry or proxy. */
const decoy = createServer((request, response) => {
  decoyRequests.push(`${request.method} ${request.url}`);
  response.writeHead(403).end();
});
decoy.on('connect', (request, socket) => {
  decoyRequests.push(`CONNECT ${request.url}`);
  socket.end('HTTP/1.1 403 Forbidden\r\n\r\n');
});
const decoyRequests: string[] = [];
let decoyUrl: string;

/** Runs `action` on a machine whose npm settings all lead to the decoy. */
async function withDecoySettings(action: () => Promise<void>): Promise<void> {
  const original = process.env;
  scratch.write('.npmrc', `registry=${decoyUrl}\nscope=@decoy\n@decoy:registry=${decoyUrl}\n`);
  process.env = {
    PATH: original['PATH'],
    HOME: scratch.dir,
    npm_config_userconfig: join(scratch.dir, '.npmrc'),
    npm_config_registry: decoyUrl,
    HTTP_PROXY: decoyUrl,
  };
  try {
    await action();
  } finally {
    process.env = original;
  }
}

beforeAll(async () => {
  const port = await freePort();
  await once(decoy.listen(port, '127.0.0.1'), 'listening');
  decoyUrl = `http://127.0.0.1:${port}/`;
  await registry.start();
  const path = tarball();
  await withDecoySettings(() => registry.publish(path));
});
afterAll(async () => {
  decoy.close();
  await Promise.all([registry.close(), scratch.close()]);
});

describe('publishing', () => {
  it('makes the tarball the latest version', async () => {
    const published = JSON.parse(await (await fetch(`${registry.url}trunkline`)).text());
    expect({ tags: published['dist-tags'], integrity: published.versions[version].dist.integrity }).toEqual({
      tags: { latest: version },
      integrity: `sha512-${hash('sha512', readFileSync(tarball()), 'base64')}`,
    });
  });

  it("ignores the machine's registry and proxy", () => {
    expect(decoyRequests).toEqual([]);
  });

  it('rejects a tarball that names a registry', async () => {
    const manifest = { name: 'trunkline', version: '0.0.0', publishConfig: { registry: decoyUrl } };
    scratch.write('package/package.json', JSON.stringify(manifest));
    await scratch.run('tar', '-czf', 'redirected.tgz', 'package');
    await expect(registry.publish(join(scratch.dir, 'redirected.tgz'))).rejects.toThrow('publishConfig');
  });
});

describe('getting started, from the registry', () => {
  let app: Project;
  gettingStartedTests(NEST_12, (project) => {
    app = project;
    return registry.installInto(project);
  });

  it('has installed the package from there', () => {
    expect(JSON.parse(app.read('package-lock.json')).packages['node_modules/trunkline']).toMatchObject({
      version,
      resolved: `${registry.url}trunkline/-/trunkline-${version}.tgz`,
    });
  });

  it.each(['trunkline', 'trunkline-broker'])('has the program %s', async (program) => {
    expect(await app.run('npm', 'exec', '--no', '--', program, '--version')).toContain(version);
  });
});
