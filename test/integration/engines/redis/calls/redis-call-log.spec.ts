import { readFileSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, expect, it, jest } from '@jest/globals';
import { call, text } from '@trunkline/bus';
import { type RedisServer, describeUnless, until, whyLeftOut } from '@trunkline/test-support';
import { ROUTER } from '../../../../../libs/engine-redis/src/calls/scripts.js';
import { script } from '../../../../../libs/engine-redis/src/script.js';
import { RedisFixture, numbered } from '../../redis-fixture.js';

const Login = call('login', { request: text(), reply: text(), record: false, timeoutMs: 60_000 });
const [STATE, INDEX] = ['tl:{login}:router:state', 'tl:{login}:router:index'];
const MINUTE_MS = 60_000;

function logOf(server: RedisServer): string {
  const folder = join(server.cli('config', 'get', 'dir').split('\n')[1]!, 'appendonlydir');
  const files = readdirSync(folder).filter((name) => name.endsWith('.incr.aof'));
  return files.map((name) => readFileSync(join(folder, name), 'latin1')).join('');
}

function changeRouter(server: RedisServer, statement: string): void {
  const lua = `
    local router = cmsgpack.unpack(redis.call('HGET', KEYS[1], 'r'))
    ${statement}
    return redis.call('HSET', KEYS[1], 'r', cmsgpack.pack(router))`;
  expect(server.cli('eval', lua, '1', STATE)).toBe('0\n');
}

async function untilReplicated(primary: RedisServer, replica: RedisServer): Promise<void> {
  const marker = primary.cli('incr', 'marker');
  await until('the replica has every write', () => replica.cli('get', 'marker') === marker);
}

describeUnless(whyLeftOut('redis-server'), "a call's router and the log of Redis", () => {
  const fixture = new RedisFixture();
  const durableServer = () => fixture.server('--appendonly', 'yes');
  afterEach(() => void jest.restoreAllMocks());

  async function follow(primary: RedisServer, replica: RedisServer): Promise<RedisServer> {
    replica.cli('replicaof', '127.0.0.1', String(primary.port));
    await untilReplicated(primary, replica);
    return replica;
  }

  /** Returns a function that sends simultaneous logins to four slots, so that the others wait in the router. */
  async function startServices({ url }: RedisServer) {
    const [responder, caller] = [fixture.bus({ url }), fixture.bus({ url })];
    responder.respond(Login, (password) => sleep(5, password), { concurrency: 4 });
    await responder.start();
    await caller.start();
    await caller.request(Login, '');
    return async (prefix: string, count = 40, bytes = 0) => {
      const passwords = numbered(prefix, count).map((password) => password.padEnd(bytes));
      expect(await Promise.all(passwords.map((password) => caller.request(Login, password)))).toEqual(passwords);
    };
  }

  it.each([
    ['a single request', 1, 0],
    ['requests that wait', 400, 0],
    ['requests and replies that are too large to publish', 10, 40_000],
  ])('neither logs nor replicates %s', async (_, count, bytes) => {
    const server = await durableServer();
    const replica = await follow(server, await fixture.server());
    const logIn = await startServices(server);
    const before = logOf(server).length;
    await logIn('secret', count, bytes);
    await untilReplicated(server, replica);
    const added = logOf(server).slice(before);
    expect({
      // Redis also syncs an empty transaction.
      logged: ['marker', 'secret', ':router:', 'MULTI\r\n*1\r\n$4\r\nEXEC'].filter((part) => added.includes(part)),
      keysOnReplica: Number(replica.cli('exists', STATE, INDEX)),
      warnings: fixture.warnings,
    }).toEqual({ logged: ['marker'], keysOnReplica: 0, warnings: '' });
  });

  it('logs everything on a server without set_repl', async () => {
    const { lua, sha } = script(ROUTER.lua.replaceAll(/redis\.(set_repl|REPL_\w+)/g, 'redis.missing'), '');
    jest.replaceProperty(ROUTER, 'lua', lua);
    jest.spyOn(ROUTER, 'sha', 'get').mockReturnValue(sha);
    const server = await durableServer();
    const logIn = await startServices(server);
    await logIn('secret');
    expect(logOf(server).includes('secret')).toBe(true);
    expect(fixture.warnings).toBe('');
  });

  it('deletes the router that a demoted primary still has', async () => {
    const first = await fixture.server();
    const second = await follow(first, await fixture.server());
    await startServices(first);
    expect(first.cli('failover')).toBe('OK\n');
    await until('the replica is promoted', () => second.cli('role').startsWith('master'));
    await startServices(second);
    await untilReplicated(second, first);
    expect(Number(first.cli('exists', STATE, INDEX))).toBe(0);
  });

  it('waits for a responder after a failover, although the replica copied a router without one', async () => {
    const first = await fixture.server();
    const early = fixture.bus({ url: first.url });
    await early.start();
    await expect(early.request(Login, '', { timeoutMs: 1_000 })).rejects.toThrow();
    changeRouter(first, `router.absent_since = router.absent_since - ${60 * MINUTE_MS}`);
    const second = await follow(first, await fixture.server());
    await startServices(first);
    await untilReplicated(first, second);
    second.cli('replicaof', 'no', 'one');

    const engine = await fixture.engine({ url: second.url });
    const absentMs = Promise.withResolvers<number>();
    const link = engine.capabilities.calls!.connect('caller', {
      up: () => link.send({ kind: 'check', call: 'login' }),
      down: (_, error) => absentMs.reject(error),
      unrouted: () => {},
      receive: (frame) => void (frame.kind === 'presence' && absentMs.resolve(frame.absentMs)),
    });
    fixture.defer(() => link.close());
    link.open('login');
    expect(await absentMs.promise).toBeLessThan(MINUTE_MS);
  });
});
