import 'reflect-metadata';
import { Injectable } from '@nestjs/common';
import { FastifyAdapter, type NestFastifyApplication } from '@nestjs/platform-fastify';
import { Test } from '@nestjs/testing';
import { afterEach, describe, expect, it } from '@jest/globals';
import { memory } from '@trunkline/engine-memory';
import { Type } from 'class-transformer';
import { IsArray, IsEmail, IsIn, IsInt, IsOptional, IsString, Min, ValidateNested } from 'class-validator';
import {
  type AsyncApiDocument,
  type AsyncApiPage,
  Bus,
  Respond,
  Schedule,
  Subscribe,
  TrunklineModule,
  call,
  callError,
  dto,
  every,
  json,
  queue,
  text,
  topic,
} from '../index.js';
import { createTestBus } from '../testing/index.js';

class Line {
  @IsString() product!: string;
  @IsInt() @Min(1) count!: number;
}
class Order {
  @IsEmail() customer!: string;
  @IsIn(['web', 'shop']) from!: string;
  @IsOptional() @IsString() note?: string;
  @IsArray() @ValidateNested({ each: true }) @Type(() => Line) lines!: Line[];
}
const OrderPlaced = topic('orders.placed', dto(Order));
const PriceOf = call('price.of', { request: text(), reply: json<number>(), errors: [callError('NOT_SOLD')] });
const SendEmail = queue('email.send', json<unknown>());

@Injectable()
class Shop {
  @Subscribe(OrderPlaced)
  placed(_order: Order): void {}

  @Respond(PriceOf)
  price(product: string): number {
    return product.length;
  }

  @Schedule('nightly', every(86_400_000))
  clean(): void {}
}

const moduleWith = (asyncApi?: AsyncApiPage) => ({
  imports: [
    TrunklineModule.forRoot({ service: 'shop', engine: memory(), ...(asyncApi !== undefined && { asyncApi }) }),
    TrunklineModule.forFeature([SendEmail]),
  ],
  providers: [Shop],
});

let app: NestFastifyApplication | undefined;
afterEach(() => app?.close());

async function serve(asyncApi?: AsyncApiPage, prefix = ''): Promise<NestFastifyApplication> {
  const module = await Test.createTestingModule(moduleWith(asyncApi)).compile();
  app = module.createNestApplication<NestFastifyApplication>(
    new FastifyAdapter({ routerOptions: { ignoreTrailingSlash: true } }),
  );
  app.setGlobalPrefix(prefix);
  return await app.init();
}

async function get(url: string, accept = 'text/html,application/xhtml+xml,*/*;q=0.8') {
  const { statusCode, headers, body } = await app!.inject({ url, headers: { accept } });
  return { statusCode, type: headers['content-type'], body };
}

describe("an application's AsyncAPI document", () => {
  it('is served as HTML and JSON at the configured path', async () => {
    await serve({ path: '/docs/asyncapi', title: 'Shop <b>', description: 'Orders & prices' }, 'api');
    const page = await get('/docs/asyncapi');
    expect([page.statusCode, page.type]).toEqual([200, 'text/html; charset=utf-8']);
    expect(page.body).toContain('<h1>Shop &lt;b&gt;</h1>');
    expect(page.body).toContain('<a href="asyncapi.json">');
    expect((await get('/docs/asyncapi/')).body).toContain('<a href="../asyncapi.json">');
    for (const id of ['orders.placed', 'price.of', 'email.send']) expect(page.body).toContain(`<section id="${id}">`);
    expect(page.body).toContain('<code>lines[].count</code></td><td><code>integer</code></td><td>yes</td><td>≥ 1</td>');
    expect(page.body).toContain('<code>&quot;web&quot; | &quot;shop&quot;</code>');
    expect(page.body).toContain('&quot;customer&quot;: &quot;ada@example.com&quot;');
    expect(page.body).toContain('<h3>Errors</h3><ul><li><code>NOT_SOLD</code></li></ul>');
    expect(page.body).not.toMatch(/<script|https?:\/\//);

    const file = await get('/docs/asyncapi.json');
    expect(file.type).toBe('application/json; charset=utf-8');
    expect(await get('/docs/asyncapi', 'application/json')).toEqual(file);
    const { operations } = JSON.parse(file.body) as AsyncApiDocument;
    expect(Object.entries(operations).map(([name, { action }]) => `${name} ${action}`)).toEqual([
      'enqueue.email.send send',
      'publish.orders.placed receive',
      'request.price.of receive',
    ]);
  });

  it('includes an undeclared contract after its first message', async () => {
    await serve({ path: '/asyncapi' });
    const Late = topic('late', text());
    await app?.get(Bus).publish(Late, 'x');
    expect((await get('/asyncapi')).body).toContain('<section id="late">');
  });

  it('is not served by default', async () => {
    await serve();
    expect((await get('/asyncapi')).statusCode).toBe(404);
  });

  it('lets an application without an HTTP server start', async () => {
    const metadata = moduleWith({ path: '/asyncapi' });
    const lines: string[] = [];
    const logger = { log: (line: string) => lines.push(line), warn() {}, error() {} };
    const without = await Test.createTestingModule(metadata).setLogger(logger).compile();
    await without.init();
    expect(lines).toContain('asyncApi: /asyncapi is not served, because this application has no HTTP server');
    await without.close();
    const tested = await (await createTestBus()).override(Test.createTestingModule(metadata)).compile();
    await tested.init();
    await tested.close();
  });

  it('requires a valid path', async () => {
    await expect(serve({ path: 'asyncapi/' })).rejects.toThrow(
      'must look like /asyncapi, without a trailing slash, got "asyncapi/"',
    );
  });
});
