import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { expect, it } from '@jest/globals';
import { buildSync } from 'esbuild';

const APP = `
  import 'reflect-metadata';
  import { Expose, Type } from 'class-transformer';
  import { createRequire } from 'node:module';
  import { dto } from './dto.js';

  // class-validator keeps its metadata in a global, so it does not matter which copy is used.
  const { IsInt, ValidateNested } = createRequire(import.meta.url)('class-validator');
  class Line {}
  for (const decorate of [Expose({ name: 'unit_price' }), IsInt()]) decorate(Line.prototype, 'unitPrice');
  class Order {}
  for (const decorate of [Type(() => Line), ValidateNested({ each: true })]) decorate(Order.prototype, 'lines');

  const codec = dto(Order);
  const bytes = codec.encode({ lines: [{ unitPrice: 2 }] });
  codec.decode(bytes).then((order) => {
    const sent = JSON.parse(Buffer.from(bytes));
    const fields = Object.keys(codec.jsonSchema().properties.lines.items?.properties ?? {});
    console.log(JSON.stringify({ sent, received: order, isInstance: order.lines[0] instanceof Line, fields }));
  });
`;

it('uses the decorators of a class-transformer that is bundled into the application', () => {
  const { outputFiles } = buildSync({
    stdin: { contents: APP, resolveDir: fileURLToPath(new URL('.', import.meta.url)) },
    bundle: true,
    write: false,
    platform: 'node',
    mainFields: ['module', 'main'], // As webpack and rspack resolve packages.
    conditions: ['trunkline-source'],
    define: { 'import.meta.url': JSON.stringify(import.meta.url) },
    logLevel: 'error',
  });
  expect(JSON.parse(execFileSync(process.execPath, { input: outputFiles[0]!.text }).toString())).toEqual({
    sent: { lines: [{ unit_price: 2 }] },
    received: { lines: [{ unitPrice: 2 }] },
    isInstance: true,
    fields: ['unit_price'],
  });
});
