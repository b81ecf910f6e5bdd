// The example of replacing a job in docs/duplicates.md.
import { Injectable } from '@nestjs/common';
import { Bus } from 'trunkline';
import { Reports } from './guides/reports.service.js';

@Injectable()
export class ReportRefresher {
  constructor(private readonly bus: Bus) {}

  async refresh(month: string) {
    await this.bus.enqueue(Reports, { month }, { id: `report-${month}`, ifExists: 'replace', delayMs: 5_000 });
  }
}
