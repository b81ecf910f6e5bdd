import { expect, it } from '@jest/globals';
import { HEADER } from '@trunkline/bus';
import { type AnnouncedContract, JOB_HEADER } from '@trunkline/bus/engine';
import { fromUtf8, utf8 } from '@trunkline/kernel';
import { PayloadDecoder } from '../payloads/decoder.js';
import { PayloadEditor } from './payload-editor.js';

const payload = { contentType: 'application/json', jsonSchema: { type: 'object', required: ['id'] } };
const contract: AnnouncedContract = { name: 'mail', kind: 'queue', payload, settings: {} };
const decoder = new PayloadDecoder({ contract: () => contract, contracts: () => new Map() });

function editorOf(value: string, texts: Record<string, string> = {}) {
  const headers = new Map(Object.entries(texts).map(([name, text]) => [name, utf8(text)]));
  return new PayloadEditor(decoder, { channel: 'mail', value: utf8(value), headers });
}

it.each([
  ['application/json', '{"id":9007199254740993,"price":1.10}'],
  ['text/plain', '{ "spaces":  "stay" }\n'],
  ['application/octet-stream', '{"looks":"like JSON"}'],
])('encodes an unchanged draft of %s to the same bytes', async (contentType, value) => {
  const editor = editorOf(value, { [HEADER.contentType]: contentType });
  const { text } = editor.draft() as { text: string };
  expect(fromUtf8((await editor.encode(text)).bytes)).toBe(value);
});

it("checks a payload against the queue's schema, unless the job has a kind", async () => {
  await expect(editorOf('{}').encode('{}')).rejects.toThrow("must have required property 'id'");
  expect(fromUtf8((await editorOf('{}', { [JOB_HEADER.kind]: 'digest' }).encode('7')).bytes)).toBe('7');
});

it('offers no draft of a payload that it cannot show completely', () => {
  expect(editorOf('', { [HEADER.claimSha256]: 'ab' }).draft()).toEqual({
    unsupported: expect.stringContaining('claim store'),
  });
  expect(editorOf(`"${'x'.repeat(2 ** 20)}"`).draft()).toEqual({ unsupported: expect.stringContaining('1 MiB') });
});
