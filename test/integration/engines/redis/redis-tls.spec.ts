import { spawn } from 'node:child_process';
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { createServer } from 'node:tls';
import { describe, expect, it } from '@jest/globals';
import { type RedisOptions, redis } from '@trunkline/engine-redis';
import {
  TestAuthority,
  describeUnless,
  freePort,
  startSentinelProcess,
  until,
  whyLeftOut,
} from '@trunkline/test-support';
import { scratchFiles } from '../../../wire/authentication-fixture.js';
import { RedisFixture, publish } from '../redis-fixture.js';

const fixture = new RedisFixture();
const file = scratchFiles();
const authority = new TestAuthority();
const ca = authority.certificate;
const [own, expired] = [authority.issue('CN=redis'), authority.issue('CN=redis', -60_000)];
const nextAuthority = new TestAuthority('CN=Next authority');
const caFile = file('ca.pem', ca + nextAuthority.certificate);
const FILES = {
  'tls-cert-file': file('own.pem', own.cert),
  'tls-key-file': file('key.pem', own.key),
  'tls-ca-cert-file': caFile,
};

/** Starts each of the engines in `argv` repeatedly, and prints its errors. Then it keeps trying the first one. */
const SERVICE = `
  const [tls, sockets] = [require('node:tls'), []];
  const { connect } = tls;
  tls.connect = (options) => {
    const socket = connect(options);
    sockets.push(new WeakRef(socket));
    return socket;
  };
  process.once('beforeExit', () => {
    gc();
    if (sockets.filter((socket) => socket.deref()).length > sockets.length / 2) console.error('leaked sockets');
  });
  const { redis } = require('trunkline/redis');
  const start = async (options) => {
    const engine = redis({ ...options, durability: 'none' });
    return await engine.start({ failsFast: true }).then(() => 'connected', String).finally(() => engine.close());
  };
  const all = JSON.parse(process.argv[1]);
  const repeat = async (options) => {
    const outcomes = new Set();
    for (const endMs = Date.now() + 3000; Date.now() < endMs || outcomes.size === 0; ) {
      const outcome = await start(options);
      // ioredis allows a cluster one second to respond, which a busy machine can miss.
      if (!outcome.includes('(timeout)')) outcomes.add(outcome);
    }
    return [...outcomes].join();
  };
  Promise.all(all.map(repeat)).then(async (outcomes) => {
    console.log(JSON.stringify(outcomes));
    while ((await start(all[0])) !== 'connected');
    console.error('renewed');
  });`;

/** A server that requires client certificates. */
async function securedRedis(...settings: string[]) {
  const port = await freePort();
  const files = Object.entries(FILES).flatMap(([name, value]) => [`--${name}`, value]);
  const server = await fixture.server('--tls-port', String(port), ...files, ...settings);
  return { server, port, address: { url: `rediss://127.0.0.1:${port}` } as RedisOptions };
}

async function securedCluster() {
  const { server, port } = await securedRedis(
    ...`--cluster-enabled yes --cluster-port ${await freePort()} --tls-cluster yes --cluster-announce-ip 127.0.0.1`.split(
      ' ',
    ),
  );
  server.cli('cluster', 'addslotsrange', '0', '16383');
  await until('the cluster is up', () => server.cli('cluster', 'info').includes('cluster_state:ok'));
  return { server, address: { nodes: [`127.0.0.1:${port}`] } };
}

async function securedSentinel() {
  const [{ server, port }, sentinelPort] = [await securedRedis(), await freePort()];
  const config = {
    ...FILES,
    'tls-port': sentinelPort,
    'tls-replication': 'yes',
    sentinel: `monitor bus 127.0.0.1 ${port} 1`,
  };
  const sentinel = await startSentinelProcess(
    Object.entries(config)
      .map((pair) => `${pair.join(' ')}\n`)
      .join(''),
  );
  fixture.defer(() => sentinel.close());
  return { server, address: { sentinel: { name: 'bus', nodes: [`127.0.0.1:${sentinelPort}`] } } };
}

describeUnless(whyLeftOut('redis-server'), 'TLS to Redis', () => {
  it.each([
    ['one server', securedRedis],
    ['a cluster', securedCluster],
    ['Sentinel', securedSentinel],
  ])(
    'names each failure on %s, survives it, and connects after a renewal',
    async (_, start) => {
      const { server, address } = await start();
      server.cli('config', 'set', 'tls-cert-file', file('expired.pem', expired.cert));
      const unverified = { rejectUnauthorized: false };
      const failures = [
        [{ ca, ...own }, /renew the server's certificate/],
        [unverified, /set both tls.cert and tls.key/],
        [{ ...unverified, ...expired }, /tls.cert expired on/],
        [{ ca, ...own, key: caFile }, /tls.key is not PEM text/],
        [undefined, /use rediss:\/\/ or set tls|certificate/],
      ] as const;
      const child = spawn(process.execPath, [
        '--expose-gc',
        '-e',
        SERVICE,
        JSON.stringify(failures.map(([tls]) => ({ ...address, tls }))),
      ]);
      fixture.defer(() => child.kill('SIGKILL'));
      let [stdout, stderr] = ['', ''];
      child.stdout.on('data', (text) => (stdout += text));
      child.stderr.on('data', (text) => (stderr += text));
      await until('the starts have failed', () => stdout.endsWith('\n') || child.exitCode !== null, 30_000);
      server.cli('config', 'set', 'tls-cert-file', FILES['tls-cert-file']);
      await until('it connects', () => stderr.includes('renewed') || child.exitCode !== null, 20_000);
      await until('the process exits', () => child.exitCode !== null, 20_000);
      expect({ code: child.exitCode, stderr }).toEqual({
        code: 0,
        stderr: expect.not.stringMatching(/throw er|leaked/),
      });
      expect(JSON.parse(stdout)).toEqual(failures.map(([, remedy]) => expect.stringMatching(remedy)));
    },
    60_000,
  );

  it.each([
    ['one server', securedRedis],
    ['a cluster', securedCluster],
    ['Sentinel', securedSentinel],
  ])(
    'reads the client certificate again for each connection to %s',
    async (_, start) => {
      const { server, address } = await start();
      let identity: typeof own | undefined;
      const read = (name: 'cert' | 'key'): string => {
        if (identity === undefined) throw new Error('the file is missing');
        return identity[name];
      };
      const withGetters = {
        ca,
        get cert() {
          return read('cert');
        },
        get key() {
          return read('key');
        },
      };
      const assigned = { ca };
      const engines = [withGetters, assigned].map((tls) =>
        redis({ ...address, tls, durability: 'none', partitions: 1 }),
      );
      for (const engine of engines) fixture.defer(() => engine.close());
      await expect(engines[0]!.start({ failsFast: true })).rejects.toMatchObject({ code: 'ENGINE_UNAVAILABLE' });
      const reconnectAndSend = async (): Promise<void> => {
        server.cli('client', 'kill', 'type', 'normal');
        for (const engine of engines) await publish(engine, 'orders', ['sent']);
      };

      Object.assign(assigned, (identity = own));
      for (const engine of engines) await engine.start().then(() => engine.ensure([{ channel: 'orders' }]));
      identity = undefined; // The files are being replaced.
      await reconnectAndSend();
      Object.assign(assigned, (identity = nextAuthority.issue('CN=shop')));
      server.cli('config', 'set', 'tls-ca-cert-file', file('next.pem', nextAuthority.certificate));
      await reconnectAndSend();
      expect(server.cli('xlen', 'tl:{orders/0}:log').trim()).toBe('4');
    },
    90_000,
  );

  it('explains a path in ca and a missing tls, and accepts \\n for line breaks', async () => {
    const { address, port } = await securedRedis();
    await expect(fixture.engine({ ...address, tls: { ...own, ca: caFile } })).rejects.toThrow('tls.ca is not PEM');
    await expect(fixture.engine({ url: `redis://127.0.0.1:${port}`, connectTimeoutMs: 1_000 })).rejects.toThrow(
      'set tls',
    );
    const tls = Object.fromEntries(
      Object.entries({ ca, ...own }).map(([name, pem]) => [name, pem.replaceAll('\n', '\\n')]),
    );
    expect(await (await fixture.engine({ ...address, tls })).native().ping()).toBe('PONG');
  });

  it('is off with tls: false', async () => {
    const { url } = await fixture.server();
    const engine = await fixture.engine({ url: url.replace('redis:', 'rediss:'), tls: false });
    expect(await engine.native().ping()).toBe('PONG');
  });
});

describe('the server name', () => {
  it.each([
    ['localhost', {}, ['localhost']],
    ['localhost', { tls: { servername: 'given' } }, ['given']],
    ['127.0.0.1', {}, []],
  ])('for %s with %j is %j', async (host, options, expected) => {
    const names = new Set<string>();
    const server = createServer({
      ...own,
      SNICallback(name, done) {
        names.add(name);
        done(null);
      },
    });
    fixture.defer(() => server.close());
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const url = `rediss://${host}:${(server.address() as AddressInfo).port}`;
    await expect(fixture.engine({ url, ...options })).rejects.toThrow('unable to verify');
    expect([...names]).toEqual(expected);
  });
});
