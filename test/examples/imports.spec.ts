import 'reflect-metadata';
import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { describe, expect, it } from '@jest/globals';
import { memory } from 'trunkline/memory';
import { TrunklineModule } from 'trunkline';
import { Crm, People } from './imports.js';

@Module({
  imports: [TrunklineModule.forRoot({ service: 'people', engine: memory() })],
  providers: [People, Crm],
})
class AppModule {}

async function* people(count: number) {
  for (let index = 0; index < count; index++) yield { email: `${index}@example.com` };
}

describe('the example of an upload', () => {
  it('imports a whole list, or nothing of it', async () => {
    const app = await NestFactory.createApplicationContext(AppModule, { logger: ['error'] });
    const [crm, { lists }] = [app.get(Crm), app.get(People)];
    expect(await crm.send(people(100))).toBe(100);
    expect(lists.get('customers')).toHaveLength(100);
    const torn = async function* () {
      yield* people(50);
      throw new Error('the file is torn');
    };
    await expect(crm.send(torn())).rejects.toThrow('the file is torn');
    await app.close();
    expect(lists.get('customers')).toHaveLength(100);
  });
});
