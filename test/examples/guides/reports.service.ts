import { Injectable } from '@nestjs/common';
import { Bus, type JobMessage, Work, json, queue } from 'trunkline';

export const Reports = queue('reports', json<{ month: string }>(), {
  tracked: true,
  result: json<{ url: string }>(),
  timeoutMs: 60_000,
});

@Injectable()
export class ReportsService {
  constructor(private readonly bus: Bus) {}

  async create(month: string) {
    const { id } = await this.bus.enqueue(Reports, { month }, { id: `report-${month}` });
    return await this.bus.job(Reports, id).result({ timeoutMs: 60_000 });
  }

  @Work(Reports)
  async render({ month }: { month: string }, message: JobMessage) {
    await message.progress(50);
    return { url: `/reports/${month}.pdf` };
  }
}
