import { readFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { Controller, Get, Header, Module, Post } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { FastifyAdapter } from '@nestjs/platform-fastify';
import { Bus, TrunklineModule } from 'trunkline';
import { embedded } from 'trunkline/embedded';
import { Database, ReportController, ReportWorker, Reports } from './reports.js';

@Controller()
class PageController {
  constructor(private readonly bus: Bus) {}

  @Get()
  @Header('content-type', 'text/html; charset=utf-8')
  page(): Promise<string> {
    return readFile(new URL('../../src/progress/page.html', import.meta.url), 'utf8');
  }

  @Post('reports')
  start(): Promise<{ id: string }> {
    return this.bus.enqueue(Reports, { rows: 20 });
  }
}

const slowDatabase: Database = { read: (line) => sleep(250, { line }) };

@Module({
  imports: [
    TrunklineModule.forRoot({ service: 'reports', engine: embedded({ memory: true }), globalEnhancers: false }),
  ],
  controllers: [PageController, ReportController],
  providers: [ReportWorker, { provide: Database, useValue: slowDatabase }],
})
class AppModule {}

const app = await NestFactory.create(AppModule, new FastifyAdapter(), { logger: ['warn'] });
await app.listen(process.env['PORT'] ?? 3000, '127.0.0.1');
console.log(`ready: open ${await app.getUrl()}`);
