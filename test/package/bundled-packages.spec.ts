import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { KafkaClient } from '@trunkline/kafka-client';
import { TlsNetwork } from '@trunkline/platform';
import { TestAuthority, TestTokenIssuer, freePort, pkcs12Store, startRedis } from '@trunkline/test-support';
import { build } from 'esbuild';
import { nodePorts } from '../conformance/client/brokers.js';
import { Project, type RunningProgram, tarball } from './project.js';

const BROKER_PACKAGES = ['commander', 'jose', 'node-forge', 'pino', 'prom-client', 're2js'];
/** Makes `require` load the CommonJS build, as Jest does. */
const COMMONJS = '--no-experimental-require-module';

const project = new Project();

beforeAll(async () => {
  project.write('package.json', '{}');
  // Without the peers, every installed package is there because of Trunkline or ioredis.
  await project.run('npm', 'install', '--legacy-peer-deps', tarball(), 'ioredis');
});
afterAll(() => project.close());

describe('an app that uses only Redis', () => {
  it("installs none of the broker's packages", async () => {
    const installed: { name: string; pkgid: string }[] = JSON.parse(await project.run('npm', 'query', '*'));
    const names = installed.flatMap(({ name, pkgid }) => [name, pkgid.slice(0, pkgid.lastIndexOf('@'))]);
    expect(names).toEqual(expect.arrayContaining(['trunkline', 'ioredis', 'croner']));
    expect(names.filter((name) => [...BROKER_PACKAGES, '@opentelemetry/api'].includes(name))).toEqual([]);
  });

  it('runs a job without loading bundled or native code', async () => {
    const redis = await startRedis();
    try {
      const code = `
        const { Bus, json, nodeClock: clock, nodeRandom: random, queue } = require('trunkline/bus');
        const engine = require('trunkline/redis').redis({ url: '${redis.url}' });
        const bus = new Bus({ service: 'shop', engine, clock, random });
        const orders = queue('orders', json());
        const received = new Promise((resolve) => bus.work(orders, (order) => resolve(order)));
        bus.start().then(async () => {
          await bus.enqueue(orders, { id: 7 });
          const order = await received;
          await bus.close();
          const loaded = Object.keys(require.cache).filter((file) => /third-party-|\\.node$/.test(file));
          console.log(JSON.stringify({ order, loaded }));
        });`;
      const output = await project.runScript('redis.cjs', code, COMMONJS);
      expect(JSON.parse(output)).toEqual({ order: { id: 7 }, loaded: [] });
    } finally {
      await redis.close();
    }
  });
});

it('the package has the license of each bundled package and of its dependencies', () => {
  const notices = project.read('node_modules/trunkline/dist/THIRD-PARTY-LICENSES.md').split(/^## /m);
  for (const name of [...BROKER_PACKAGES, 'sonic-boom', 'tdigest']) {
    expect(notices.find((notice) => notice.startsWith(`${name} `))).toMatch(/copyright/i);
  }
});

describe('a keystore (node-forge), a token (jose) and a pattern (re2js) work', () => {
  const authority = new TestAuthority();
  const issuer = new TestTokenIssuer();

  function securedSettings(): Record<string, string> {
    const { key, cert } = authority.issue('CN=broker');
    writeFileSync(join(project.dir, 'broker.p12'), pkcs12Store(key, [cert], 'secret'));
    project.write('keys.json', issuer.keySet);
    return {
      'ssl.keystore.location': 'broker.p12',
      'ssl.keystore.type': 'PKCS12',
      'ssl.keystore.password': 'secret',
      'sasl.enabled.mechanisms': 'OAUTHBEARER',
      ...TestTokenIssuer.settings(pathToFileURL(join(project.dir, 'keys.json')).href),
    };
  }

  async function expectSecuredBroker(broker: RunningProgram, port: number): Promise<void> {
    const client = new KafkaClient(
      {
        bootstrap: `127.0.0.1:${port}`,
        sasl: { mechanism: 'OAUTHBEARER', token: () => ({ token: issuer.token('ada') }) },
      },
      nodePorts({ network: new TlsNetwork({ ca: authority.certificate }) }),
    );
    try {
      const { transactions } = client.admin();
      await expect(transactions.list({ idPattern: 'order-.*' })).resolves.toEqual([]);
      await expect(transactions.list({ idPattern: '(' })).rejects.toThrow('INVALID_REGULAR_EXPRESSION');
    } finally {
      await client.close();
      await broker.stop();
    }
  }

  it.each([
    { way: 'import', file: 'embedded.mjs', load: 'await import', flags: [], isBundled: false },
    { way: 'the CommonJS build', file: 'embedded.cjs', load: 'require', flags: [COMMONJS], isBundled: false },
    { way: "an app's own bundle", file: 'bundle.mjs', load: 'await import', flags: [], isBundled: true },
  ])('in trunkline/embedded, loaded by $way', async ({ file, load, flags, isBundled }) => {
    const port = await freePort();
    const options = { memory: true, listeners: `SASL_SSL://127.0.0.1:${port}`, set: securedSettings() };
    const start = `(${load}('trunkline/embedded')).EmbeddedBroker.start(${JSON.stringify(options)})`;
    project.write(file, `${start}.then(() => console.log('started'));`);
    if (isBundled) {
      const outfile = join(project.dir, file);
      await build({
        entryPoints: [outfile],
        outfile,
        allowOverwrite: true,
        bundle: true,
        platform: 'node',
        format: 'esm',
      });
    }
    const broker = project.start('node', [...flags, file]);
    await broker.printed(/^started$/m);
    await expectSecuredBroker(broker, port);
  });

  it('in trunkline-broker', async () => {
    const port = await freePort();
    const settings = Object.entries({ ...securedSettings(), listeners: `SASL_SSL://127.0.0.1:${port}` });
    project.write('server.properties', settings.map((setting) => setting.join('=')).join('\n'));
    const args = ['server.properties', '--http', `127.0.0.1:${await freePort()}`, '--log-format', 'json'];
    const broker = project.start('trunkline-broker', args, { TRUNKLINE_DATA_DIR: 'broker-data' });
    await broker.printed(/"msg":"[^"]*health and metrics/);
    await expectSecuredBroker(broker, port);
  });
});
