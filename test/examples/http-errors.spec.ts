import 'reflect-metadata';
import { expect, it } from '@jest/globals';
import { Test } from '@nestjs/testing';
import { TrunklineModule } from 'trunkline';
import { memory } from 'trunkline/memory';
import { GatewayModule } from '../../apps/examples/src/gateway/gateway.js';
import { Users } from '../../apps/examples/src/gateway/users.js';

it("responds over HTTP with the responder's exception", async () => {
  const imports = [TrunklineModule.forRoot({ service: 'users', engine: memory() }), GatewayModule];
  const module = await Test.createTestingModule({ imports, providers: [Users] }).compile();
  const app = module.createNestApplication({ logger: false });
  try {
    await app.listen(0, '127.0.0.1');
    const response = await fetch(`${await app.getUrl()}/users/bob`);
    expect(response.status).toBe(404);
    expect(await response.text()).toBe('{"message":"no user bob","error":"Not Found","statusCode":404}');
  } finally {
    await app.close();
  }
});
