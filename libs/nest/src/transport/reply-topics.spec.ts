import 'reflect-metadata';
import { afterEach, expect, it } from '@jest/globals';
import { KafkaHeaders } from '@nestjs/microservices';
import { json, queue } from '@trunkline/bus';
import { memory } from '@trunkline/engine-memory';
import { utf8 } from '@trunkline/kernel';
import { until } from '@trunkline/test-support';
import { TrunklineServer, type TrunklineServerOptions } from './index.js';

const TOPICS = ['echo.reply', 'kReplies', 'payouts', 'payouts.high', 'support.replies', 'trunkline.pauses'];
let server: TrunklineServer;
afterEach(() => server.close());

it.each<[Partial<TrunklineServerOptions>, string[]]>([
  [{}, ['echo.reply', 'kReplies']],
  [{ replyTopics: [/\.reply$/g] }, ['echo.reply']],
  [{ replyTopics: ['kReplies'] }, ['kReplies']],
])('with %p, it runs only the requests that name %j, and dead-letters the others', async (options, allowed) => {
  const engine = memory();
  const Payouts = queue('payouts', json());
  const ran: string[] = [];
  server = new TrunklineServer({ service: 'orders', engine, ...options });
  server.bus.declare([Payouts, queue('support.replies', json())]);
  server.addHandler('echo', async (name: string) => ran.push(name));
  await new Promise((resolve) => void server.listen(resolve));
  await engine.ensure(allowed.map((channel) => ({ channel })));
  await engine.publish(
    TOPICS.map((name) => ({
      channel: 'echo',
      value: utf8(name),
      headers: new Map([
        [KafkaHeaders.CORRELATION_ID, utf8('1')],
        [KafkaHeaders.REPLY_TOPIC, utf8(name)],
      ]),
    })),
  );
  const letters = async (): Promise<number> => {
    let count = 0;
    for await (const _letter of server.bus.deadLetters('echo.orders').list()) count++;
    return count;
  };
  await until('every request has ended', async () => ran.length + (await letters()) === TOPICS.length);
  expect(ran.toSorted()).toEqual(allowed);
  expect(await server.bus.backlog(Payouts)).toMatchObject({ jobs: 0 });
});
