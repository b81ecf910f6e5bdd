import 'reflect-metadata';
import { ValidationPipe } from '@nestjs/common';
import { FastifyAdapter, type NestFastifyApplication } from '@nestjs/platform-fastify';
import { Test } from '@nestjs/testing';
import { expect, it } from '@jest/globals';
import { createTestBus } from 'trunkline/testing';
import { MailServer } from '../../test/mail-server.js';
import { AppModule } from '../app.module.js';
import { emailConfig } from '../config.js';

it('announces the dispatch and the delivery of an order, in order and once each', async () => {
  const [server, bus] = await Promise.all([MailServer.start(), createTestBus()]);
  const imports = [AppModule.with(emailConfig({ SMTP_URL: server.url }))];
  const module = await bus.override(Test.createTestingModule({ imports })).compile();
  const app = module.createNestApplication<NestFastifyApplication>(new FastifyAdapter());
  app.useGlobalPipes(new ValidationPipe());
  const report = async (kind: string, details: object): Promise<number> => {
    const payload = { orderId: '7', email: 'ada@a.example', ...details };
    return (await app.inject({ method: 'POST', url: `/shipments/${kind}`, payload })).statusCode;
  };
  try {
    await app.listen(0, '127.0.0.1');
    expect(await report('delivered', {})).toBe(400);
    for (let repeat = 0; repeat < 2; repeat++) {
      expect(await report('dispatched', { trackingCode: 'TRK-1' })).toBe(202);
      expect(await report('delivered', { leftAt: 'the door' })).toBe(202);
      await bus.idle();
    }
    expect(server.subjects('ada@a.example')).toEqual(['Order 7 was dispatched', 'Order 7 was delivered']);
  } finally {
    await app.close();
    await server.close();
  }
});
