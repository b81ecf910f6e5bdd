import { EntityManager } from '@mikro-orm/core';
import { Injectable, Logger } from '@nestjs/common';
import { Bus, Respond, Schedule, Subscribe, type UploadMessage, Work, every } from 'trunkline';
import { DataSource } from 'typeorm';
import { Transactional } from 'typeorm-transactional';
import { Attach, Committed, Index, Notify, Order, Placed, Quote, Renew, Ship, Track } from './contracts.js';
import { Product, Write } from './entities.js';

/** One handler for each pattern. None is idempotent: every run adds a row and a log line. */
@Injectable()
export class OrderHandlers {
  private readonly logger = new Logger('Handlers');

  constructor(
    private readonly bus: Bus,
    private readonly database: DataSource,
    private readonly em: EntityManager,
  ) {}

  @Subscribe(Placed)
  async placed(order: Order): Promise<void> {
    await this.record('event', [order]);
    await this.bus.enqueue(Notify, order, { delayMs: 20 });
  }

  @Subscribe(Placed, { broadcast: true })
  broadcast(order: Order): Promise<void> {
    return this.record('broadcast', [order]);
  }

  @Subscribe(Committed)
  committed(order: Order): Promise<void> {
    return this.record('outbox', [order]);
  }

  @Work(Ship, { globalConcurrency: 2 })
  ship(order: Order): Promise<void> {
    return this.record('job', [order]);
  }

  @Work(Notify, { rate: { count: 2, perMs: 50 } })
  notify(order: Order): Promise<void> {
    return this.record('delayed', [order]);
  }

  @Work(Index, { batch: { size: 3 } })
  index(orders: Order[]): Promise<void> {
    return this.record('batch', orders);
  }

  @Respond(Quote)
  async quote(order: Order): Promise<string> {
    await this.record('call', [order]);
    return order.product;
  }

  @Respond(Track)
  async *track(order: Order): AsyncGenerator<string> {
    yield 'packed';
    await this.record('stream', [order]);
    yield 'shipped';
  }

  @Respond(Attach)
  async attach(order: Order, { parts }: UploadMessage<string>): Promise<string> {
    let text = '';
    for await (const part of parts) text += part;
    await this.record('upload', [order]);
    return text;
  }

  @Schedule('sweep', every(1_000))
  sweep(): void {
    this.logger.log('declared schedule');
  }

  @Work(Renew)
  renew(): void {
    this.logger.log('stored schedule');
  }

  /** It would join a transaction that the handler had inherited. */
  @Transactional()
  private async record(pattern: string, orders: readonly Order[]): Promise<void> {
    await this.database
      .getRepository(Write)
      .insert(orders.map(({ customer }) => ({ label: `${customer} ${pattern}` })));
    await this.em.findOneOrFail(Product, 'anvil'); // MikroORM rejects this outside a request context.
    this.logger.log({ msg: 'ran', pattern, orders, entityManager: this.em.id });
  }
}
