import { once } from 'node:events';
import { connect } from 'node:net';
import { describe, expect, it } from '@jest/globals';
import { Bus, queue, text } from '@trunkline/bus';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { type KafkaOptions, kafka } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { describeUnless, freePort, until, whyLeftOut } from '@trunkline/test-support';
import { RedisFixture } from '../redis-fixture.js';

const fixture = new RedisFixture();
const unavailable = (cause: RegExp) => ({ code: 'ENGINE_UNAVAILABLE', message: expect.stringMatching(cause) });

describe('the error of a broker', () => {
  function busOn(broker: EmbeddedBroker, options: KafkaOptions): Bus {
    fixture.defer(() => broker.close());
    const engine = kafka({ connectTimeoutMs: 2_000, requestTimeoutMs: 3_000, deliveryTimeoutMs: 3_000, ...options });
    const bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom, logger: fixture.logger });
    fixture.defer(() => bus.close());
    bus.work(queue('mail', text()), () => {});
    return bus;
  }

  it('names a wrong advertised address', async () => {
    const [address, advertised] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
    const set = { 'advertised.listeners': `PLAINTEXT://${advertised}` };
    const broker = await EmbeddedBroker.start({ memory: true, listeners: `PLAINTEXT://${address}`, set });
    const started = busOn(broker, { brokers: [address] }).start();
    await expect(started).rejects.toMatchObject(unavailable(new RegExp(`${advertised}.*advertised.listeners`)));
  }, 60_000);

  it('names TLS to a plain port', async () => {
    const broker = await EmbeddedBroker.start({ memory: true });
    const started = busOn(broker, { brokers: [broker.bootstrap], tls: true }).start();
    await expect(started).rejects.toMatchObject(unavailable(/this port may not use TLS/));
  });
});

describeUnless(whyLeftOut('redis-server'), 'the error of Redis', () => {
  /** Opens a connection, and returns a function that sends commands on it. */
  async function occupy(port: number) {
    const socket = connect(port, '127.0.0.1').on('error', () => {});
    fixture.defer(() => socket.destroy());
    const send = async (...commands: string[]): Promise<void> => {
      socket.write(`${commands.join('\r\n')}\r\n`);
      await once(socket, 'data');
    };
    await send('PING');
    return send;
  }

  it.each([0, 2])('names maxclients at each start, with %i connections left', async (left) => {
    const { url, port } = await fixture.server();
    const send = await occupy(port);
    await send(`CONFIG SET maxclients ${1 + left}`);
    for (let start = 0; start < 20; start++)
      await expect(fixture.bus({ url }).start()).rejects.toMatchObject(unavailable(/raise its maxclients/));
  });

  it('names maxclients in health while a running bus cannot reconnect', async () => {
    const { url, port } = await fixture.server();
    const bus = fixture.bus({ url });
    bus.work(queue('mail', text()), () => {});
    await bus.start();
    const send = await occupy(port);
    await send('CONFIG SET maxclients 1', 'CLIENT KILL TYPE normal');
    await until('health names the limit', () => JSON.stringify(bus.health()).includes('max number of clients'));
    await until('the log names it', () => fixture.warnings.includes('max number of clients'));
    await send('CONFIG SET maxclients 100');
    await until('it has recovered', () => bus.health().status === 'up');
  });

  it('says that Redis is still loading', async () => {
    const slowLoad = ['--key-load-delay', '5000', '--loading-process-events-interval-bytes', '1024'];
    const server = await fixture.server('--enable-debug-command', 'yes', '--rdbcompression', 'no', ...slowLoad);
    server.cli('debug', 'populate', '10000', 'key', '1024');
    const send = await occupy(server.port);
    send('DEBUG RELOAD').catch(() => {}); // The test ends first.
    await until('it is loading', () => /^loading:1/m.test(server.cli('info', 'persistence')));
    const started = fixture.bus({ url: server.url, connectTimeoutMs: 2_000 }).start();
    await expect(started).rejects.toMatchObject(unavailable(/still loading its data/));
  });

  it('names TLS to a plain port', async () => {
    const { url } = await fixture.server();
    for (const options of [{ url, tls: true as const }, { url: url.replace('redis:', 'rediss:') }]) {
      const started = fixture.bus({ ...options, connectTimeoutMs: 500 }).start();
      await expect(started).rejects.toMatchObject(unavailable(/this port may not use TLS/));
    }
  });

  it('does not blame TLS if nothing listens', async () => {
    const started = fixture.bus({ url: `rediss://127.0.0.1:${await freePort()}`, connectTimeoutMs: 500 }).start();
    await expect(started).rejects.toMatchObject(unavailable(/ECONNREFUSED(?!.*TLS)/));
  });
});
