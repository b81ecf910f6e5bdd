import 'reflect-metadata';
import { Injectable } from '@nestjs/common';
import { Test, type TestingModule } from '@nestjs/testing';
import { afterEach, expect, it } from '@jest/globals';
import { type EmbeddedEngine, embedded } from '@trunkline/engine-embedded';
import { KafkaEngine } from '@trunkline/engine-kafka';
import type { Address, Link, Listener, Network } from '@trunkline/kernel';
import { Bus, Subscribe, TrunklineHealthIndicator, TrunklineModule, json, topic } from '@trunkline/nest';
import { NodeNetwork } from '@trunkline/platform';
import { until } from '@trunkline/test-support';

const Placed = topic('orders.placed', json<number>());

/** Node's network, with a switch that drops all connections and refuses new ones. */
class DisconnectableNetwork implements Network {
  readonly #network = new NodeNetwork();
  readonly #links = new Set<Link>();
  #isDisconnected = false;

  listen(address: Address, accept: (link: Link) => void): Promise<Listener> {
    return this.#network.listen(address, accept);
  }

  async connect(address: Address, timeoutMs: number): Promise<Link> {
    if (this.#isDisconnected) throw Object.assign(new Error('connect ECONNREFUSED'), { code: 'ECONNREFUSED' });
    const link = await this.#network.connect(address, timeoutMs);
    this.#links.add(link);
    return link;
  }

  disconnect(): void {
    this.#isDisconnected = true;
    for (const link of this.#links) link.destroy();
    this.#links.clear();
  }

  reconnect(): void {
    this.#isDisconnected = false;
  }
}

const seen: number[] = [];

@Injectable()
class Orders {
  @Subscribe(Placed)
  placed(order: number): void {
    seen.push(order);
  }
}

let broker: EmbeddedEngine;
let app: TestingModule | undefined;
afterEach(async () => {
  await app?.close();
  await broker.close();
});

it('health is down while a handler is disconnected, and up after it reconnects', async () => {
  broker = embedded({
    memory: true,
    listeners: 'PLAINTEXT://127.0.0.1:0',
    set: { 'group.initial.rebalance.delay.ms': '0' },
  });
  await broker.start();
  const network = new DisconnectableNetwork();
  const engine = new KafkaEngine({ brokers: [broker.bootstrap!] }, { network: network });
  const imports = [TrunklineModule.forRoot({ service: 'shop', engine })];
  app = await Test.createTestingModule({ imports, providers: [Orders] }).compile();
  await app.init();
  const health = app.get(TrunklineHealthIndicator);
  expect(await health.check()).toMatchObject({ trunkline: { status: 'up' } });

  network.disconnect();
  const downMessage = async (): Promise<string | undefined> => {
    const { trunkline } = await health.check();
    return trunkline?.status === 'down' ? trunkline.message : undefined;
  };
  // The engine or the bus's internal subscriptions may notice first.
  expect(await until('health is down', downMessage)).toMatch(/ (failed|is unreachable): \S/);
  await until('health names the handler', async () =>
    /subscribe orders\.placed is failed: \S/.test((await downMessage()) ?? ''),
  );

  network.reconnect();
  await until('health is up', () => health.ready);
  await app.get(Bus).publish(Placed, 7);
  await until('the event has arrived', () => seen.includes(7));
});
