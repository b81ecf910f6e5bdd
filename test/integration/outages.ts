import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { Bus, type BusEngine, json, topic } from '@trunkline/bus';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { RecordingLogger, until } from '@trunkline/test-support';

const Prices = topic('prices', json<number>(), { partitions: 2 });

interface RestartableServer {
  readonly address: string;
  engine(): BusEngine;
  kill(): Promise<void>;
  start(): Promise<void>;
  close(): Promise<void>;
}

/** Tests what an engine logs when its server goes down after the bus has started. */
export function describeOutages(open: () => Promise<RestartableServer>): void {
  let server: RestartableServer;
  let logger: RecordingLogger;
  let bus: Bus;
  const logged = (level: 'warn' | 'info', pattern: RegExp) =>
    logger.messages(level).filter((line) => pattern.test(line));
  const outages = () => logged('warn', /is unreachable: .*; reconnecting/);
  const recoveries = () => logged('info', /is reachable again/);

  beforeEach(async () => {
    server = await open();
    logger = new RecordingLogger();
    bus = new Bus({ service: 'shop', engine: server.engine(), logger, clock: nodeClock, random: nodeRandom });
    bus.subscribe(Prices, () => {}, { broadcast: true });
    await bus.start();
    await bus.publish(Prices, 1);
  });
  afterEach(async () => {
    await bus.close();
    await server.close();
  });

  it('logs each outage and each recovery once, with the address and the reason', async () => {
    for (const count of [1, 2]) {
      await server.kill();
      await until('the outage is logged', () => outages().length >= count, 8_000);
      await server.start();
      await until('the recovery is logged', () => recoveries().length >= count);
      await until('the bus is healthy', () => bus.health().status === 'up');
    }
    await bus.close();
    const line = expect.stringMatching(`${server.address}.*(ECONN|EPIPE)`);
    expect([outages(), recoveries()]).toEqual([
      [line, line],
      [line, line],
    ]);
    expect(logged('warn', /shutdown/)).toEqual([]);
  });

  it('abandons best-effort messages when it closes, instead of waiting for their timeout', async () => {
    const engine = server.engine();
    await engine.start();
    const message = { channel: Prices.name, value: Uint8Array.of(1), headers: new Map(), isBestEffort: true };
    await engine.publish([message]);
    await server.kill();
    const outcome = engine.publish([message]).catch((reason: unknown) => reason);
    await engine.close();
    expect(await outcome).toMatchObject({ code: 'CLOSED' });
  });

  it('logs that a shutdown is waiting for an unreachable server', async () => {
    await server.kill();
    const outcome = bus.publish(Prices, 2).catch((reason: unknown) => reason);
    await bus.drain(10_000);
    expect(await outcome).toMatchObject({ code: 'ENGINE_UNAVAILABLE' });
    const line = expect.stringMatching(`${server.address}.*(ECONN|EPIPE)`);
    expect(logged('warn', /shutdown is waiting/)).toEqual([line]);
  });
}
