import { expect, it } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { BusWorld, CuttableLink } from '@trunkline/test-support';
import { json } from '../../core/contracts/codec.js';
import { call } from '../../core/contracts/contract.js';
import type { TrunklineError } from '../../core/errors/error.js';

it('requests do not run again when more replies are lost than their responder keeps', async () => {
  const world = new BusWorld();
  const List = call('list', { request: json<number>(), reply: json<string>(), record: false });
  const link = new CuttableLink(new MemoryEngine({ store: world.store, clock: world.clock }));
  const [caller, responder] = [world.bus('web', { engine: link.engine }), world.bus('catalog')];
  let runs = 0;
  responder.respond(List, () => (runs++, 'x'.repeat(900_000)));
  await Promise.all([caller.start(), responder.start()]);
  link.isDroppingFrames = true;
  const outcomes = Array.from({ length: 80 }, (_, at) =>
    caller.request(List, at).then(
      () => 'answered',
      ({ code }: TrunklineError) => code,
    ),
  );
  await world.pass(100);
  await link.cut();
  link.restore();
  await world.pass(10_000);
  expect(await Promise.all(outcomes)).toEqual([...Array(6).fill('RESPONDER_LOST'), ...Array(74).fill('answered')]);
  expect(runs).toBe(80);
  await world.close();
});
