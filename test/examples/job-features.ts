// The examples of docs/tenants.md and docs/schedules.md.
import { Injectable } from '@nestjs/common';
import { Bus, type Message, SlowTenant, Work, cron, json, queue } from 'trunkline';

export const Sync = queue('shops.sync', json<{ order: number }>(), { tracked: true });
export const Runs = queue('flows.run', json<{ flow: number }>(), { tracked: true });

@Injectable()
export class ShopApi {
  readonly pushed: string[] = [];
  readonly statuses: number[] = [];

  push(shop: string | undefined, order: number): Promise<{ status: number }> {
    const status = this.statuses.shift() ?? 200;
    if (status === 200) this.pushed.push(`${shop} ${order}`);
    return Promise.resolve({ status });
  }
}

@Injectable()
export class Shops {
  constructor(
    private readonly bus: Bus,
    private readonly api: ShopApi,
  ) {}

  async add(shopId: string, order: number) {
    await this.bus.enqueue(Sync, { order }, { tenant: shopId });
  }

  @Work(Sync, { tenantConcurrency: 3, tenantRate: { count: 10, perMs: 1_000 } })
  async sync({ order }: { order: number }, message: Message) {
    const response = await this.api.push(message.tenant, order);
    if (response.status === 429) throw new SlowTenant(30_000);
  }

  async upgrade(shopId: string) {
    await this.bus.tenant(Sync, shopId).setLimits({ weight: 5, concurrency: 10, rate: null });
  }

  async erase(shopId: string) {
    const { schedules, jobs, deadLetters, claims } = await this.bus.tenant(Sync, shopId).erase();
    return { schedules, jobs, deadLetters, claims };
  }
}

@Injectable()
export class Flows {
  readonly runs: number[] = [];

  constructor(private readonly bus: Bus) {}

  async enable(tenant = 'acme') {
    await this.bus.schedules(Runs).set('flow-7', { recurrence: cron('0 3 * * *'), payload: { flow: 7 }, tenant });
  }

  async editAndRun() {
    const schedules = this.bus.schedules(Runs);
    const schedule = await schedules.get('flow-7');
    if (schedule) await schedules.set('flow-7', { ...schedule, payload: { flow: 8 } });
    await schedules.runNow('flow-7');
  }

  @Work(Runs)
  run({ flow }: { flow: number }) {
    this.runs.push(flow);
  }
}
