import { Body, Controller, Logger, Post, Req } from '@nestjs/common';
import { IsBoolean, IsString } from 'class-validator';
import { Bus, every } from 'trunkline';
import { PostgresOutbox } from 'trunkline/postgres';
import { DataSource } from 'typeorm';
import { runInTransaction } from 'typeorm-transactional';
import {
  Attach,
  Committed,
  FailingCall,
  FailingEvent,
  FailingJob,
  Index,
  Placed,
  Quote,
  Renew,
  Ship,
  Track,
} from './contracts.js';
import type { UserRequest } from './enhancers.js';
import { Write } from './entities.js';
import { flushTelemetry } from './instrument.js';

class NewOrder {
  @IsString()
  product!: string;

  @IsBoolean()
  commits!: boolean;
}

@Controller()
export class ShopController {
  private readonly logger = new Logger('Shop');

  constructor(
    private readonly bus: Bus,
    private readonly database: DataSource,
    private readonly outbox: PostgresOutbox,
  ) {}

  @Post('orders')
  place(@Req() { user }: UserRequest, @Body() { commits, ...fields }: NewOrder): Promise<string[]> {
    const { bus } = this;
    const order = { customer: user, ...fields };
    const options = { headers: { 'x-user': user } };
    this.logger.log('ordering');
    return runInTransaction(async () => {
      await this.database.getRepository(Write).insert({ label: `${user} request` });
      await this.outbox.publish(this.database.manager, Committed, order, options);
      await bus.publish(Placed, order, options);
      await bus.enqueue(Index, order, options);
      const job = await bus.enqueue(Ship, order, options);
      const replies = [await bus.request(Quote, order, options), await bus.upload(Attach, order, ['a', 'b'], options)];
      for await (const item of bus.requestStream(Track, order, options)) replies.push(item);
      await bus.job(Ship, job.id).result();
      if (!commits) throw new Error('rolled back');
      return replies;
    });
  }

  @Post('failures')
  async fail(@Req() { user }: UserRequest): Promise<void> {
    const options = { headers: { 'x-user': user } };
    this.logger.log('sending failures');
    for (const mode of ['postpone', 'throw', 'reject', 'timeout', 'invalid']) {
      const failure = { customer: user, mode };
      await this.bus.publish(FailingEvent, failure, options);
      await this.bus.enqueue(FailingJob, failure, options);
      if (mode !== 'postpone') await Promise.allSettled([this.bus.request(FailingCall, failure, options)]);
    }
  }

  @Post('renewals')
  renew(): Promise<void> {
    return this.bus.schedules(Renew).set('all', { recurrence: every(1_000), payload: null });
  }

  @Post('flush')
  flush(): Promise<void> {
    return flushTelemetry();
  }
}
