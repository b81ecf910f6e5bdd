import 'reflect-metadata';
import { expect, it } from '@jest/globals';
import { Controller, Param, Post } from '@nestjs/common';
import { Test } from '@nestjs/testing';
import { until } from '@trunkline/test-support';
import { ClsService } from 'nestjs-cls';
import { Bus, Respond, Subscribe, Work, call, queue, text, topic } from 'trunkline';
import { TenantModule } from './teams.js';

const [Placed, Bill] = [topic('placed', text()), queue('bill', text())];
const Tenant = call('tenant', { request: text(), reply: text() });

@Controller()
class Billing {
  readonly tenants: Record<string, string> = {};

  constructor(
    private readonly bus: Bus,
    private readonly cls: ClsService,
  ) {}

  @Post(':user')
  async place(@Param('user') user: string) {
    if (user !== 'guest') this.cls.set('tenant', `of-${user}`);
    await this.bus.publish(Placed, user);
  }

  @Subscribe(Placed)
  async onPlaced(user: string) {
    await this.bus.enqueue(Bill, user);
  }

  @Work(Bill)
  async bill(user: string) {
    this.tenants[user] = await this.bus.request(Tenant, user);
  }

  @Respond(Tenant)
  tenant() {
    return this.cls.get<string | undefined>('tenant') ?? 'none';
  }
}

it('nestjs-cls: the tenant of each HTTP request reaches its event, job and call', async () => {
  const module = await Test.createTestingModule({ imports: [TenantModule], controllers: [Billing] }).compile();
  const app = module.createNestApplication();
  try {
    await app.listen(0, '127.0.0.1');
    const url = await app.getUrl();
    await Promise.all(['a', 'guest', 'b'].map((user) => fetch(`${url}/${user}`, { method: 'POST' })));
    const { tenants } = app.get(Billing);
    await until('all jobs have run', () => Object.keys(tenants).length === 3);
    expect(tenants).toEqual({ a: 'of-a', b: 'of-b', guest: 'none' });
  } finally {
    await app.close();
  }
});
