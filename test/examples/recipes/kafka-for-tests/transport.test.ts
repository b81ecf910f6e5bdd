import { Controller } from '@nestjs/common';
import { ClientKafka, MessagePattern, type MicroserviceOptions, Transport } from '@nestjs/microservices';
import { Test } from '@nestjs/testing';
import { firstValueFrom } from 'rxjs';
import type { EmbeddedBroker } from 'trunkline/embedded';
import { startKafka } from './test-broker.js';

@Controller()
class PriceController {
  @MessagePattern('price.of')
  price({ product }: { product: string }) {
    return { cents: product.length };
  }
}

let broker: EmbeddedBroker;
beforeAll(async () => {
  broker = await startKafka();
}, 30_000);
afterAll(() => broker.close());

it('replies to a request', async () => {
  const options = {
    client: { brokers: [broker.bootstrap] },
    consumer: { groupId: 'shop', maxWaitTimeInMs: 100 },
    subscribe: { fromBeginning: true },
  };
  const module = await Test.createTestingModule({ controllers: [PriceController] }).compile();
  const app = module.createNestMicroservice<MicroserviceOptions>({ transport: Transport.KAFKA, options });
  await app.listen();
  const client = new ClientKafka(options);
  client.subscribeToResponseOf('price.of');
  const reply = await firstValueFrom(client.send('price.of', { product: 'anvil' }));
  await Promise.all([client.close(), app.close()]);
  expect(reply).toEqual({ cents: 5 });
}, 30_000);
