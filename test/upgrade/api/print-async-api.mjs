// Prints the AsyncAPI documents of generated contracts, as the release that it is bundled with describes them.
import { asyncApi, call, cloudEvent, dto, queue, schema, topic } from '@trunkline/nest';
import { DTO } from '../../integration/async-api/dto-classes.js';
import { codecOf, fieldNames } from '../../integration/async-api/generated-contracts.js';
import { ZOD } from '../../integration/async-api/zod-schemas.js';

const documents = {};
for (const [name, family] of Object.entries({ zod: ZOD, dto: DTO })) {
  const nested = Object.keys(family.wrappers).flatMap((wrapper) =>
    ['string', 'number', 'optional', 'date'].map((field) => ({ field, wrappers: [wrapper] })),
  );
  const plain = [undefined, ...fieldNames(family)].map((field) => ({ field, wrappers: [] }));
  for (const recipe of [...plain, ...nested]) {
    const codec = codecOf(family, recipe, { dto, schema });
    const { jsonSchema } = codec;
    let described;
    const once = { ...codec, jsonSchema: () => (described ??= jsonSchema()) }; // 0.7.0 converts every class each time.
    const contracts = [
      topic('events', once),
      topic('envelopes', cloudEvent(once)),
      queue('jobs', once),
      call('prices', { request: once, reply: once }),
    ];
    documents[[name, recipe.field ?? 'none', ...recipe.wrappers].join(' ')] = asyncApi({
      title: 'Shop',
      version: '1',
      contracts,
    });
  }
}
console.log(JSON.stringify(documents));
