import 'reflect-metadata';
import { Test } from '@nestjs/testing';
import { expect, it } from '@jest/globals';
import { embedded } from '@trunkline/engine-embedded';
import { TrunklineModule } from '@trunkline/nest';

async function startAndClose(module: ReturnType<typeof TrunklineModule.forRoot>): Promise<void> {
  const app = await Test.createTestingModule({ imports: [module] }).compile();
  await app.init().finally(() => app.close());
}

it('starts a second app on the engine that the first one closed', async () => {
  const module = TrunklineModule.forRoot({ service: 'shop', engine: embedded({ memory: true }) });
  await startAndClose(module);
  await expect(startAndClose(module)).resolves.toBeUndefined();
});

it('starts one app after another when a factory creates the engine', async () => {
  const useFactory = () => ({ service: 'shop', engine: embedded({ memory: true }) });
  const module = TrunklineModule.forRootAsync({ useFactory });
  await startAndClose(module);
  await expect(startAndClose(module)).resolves.toBeUndefined();
});
