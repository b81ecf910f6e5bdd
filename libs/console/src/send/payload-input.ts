import type { AnnouncedCodec, AnnouncedContract } from '@trunkline/bus/engine';
import { asError, jsonTokens, utf8 } from '@trunkline/kernel';
import { HttpError } from '../core/route.js';
import { isJsonType } from '../payloads/payload-view.js';
import { protobufType } from '../payloads/protobuf.js';
import type { SendableContract } from './api-types.js';
import { exampleOf } from './example.js';
import { checkSchema } from './schema-check.js';

/** What the form needs to know about a contract. */
export function describeContract({ name, kind, payload, settings, eventKinds }: AnnouncedContract): SendableContract {
  const input = inputOf(payload);
  const unsupported = whyUnsupported(kind, payload);
  return {
    name,
    kind,
    contentType: payload.contentType,
    input,
    example: input === 'json' ? exampleText(payload) : '',
    ...(unsupported !== undefined && { unsupported }),
    priorityLevels: priorityLevels(settings),
    isTracked: settings['tracked'] === true,
    hasTombstones: settings['tombstones'] === true,
    ...(eventKinds && { eventKinds: eventKinds.map((each) => describeContract({ ...each, kind, settings: {} })) }),
  };
}

export function whyUnsupported(kind: AnnouncedContract['kind'], codec: AnnouncedCodec): string | undefined {
  if (kind === 'upload') return 'The console cannot send the parts of an upload call.';
  if (!codec.contentType.startsWith('application/x-confluent-')) return undefined;
  return 'Its payloads need a schema registry, which the console does not query.';
}

/** Encodes what the user typed. Responds with 400 if it is invalid. `notes` says what could not be checked. */
export async function encodeInput(
  { name, payload: codec }: Pick<AnnouncedContract, 'name' | 'payload'>,
  text: string,
): Promise<{ readonly bytes: Uint8Array; readonly notes: readonly string[] }> {
  const invalid = (detail: string): HttpError => new HttpError(400, `Invalid payload for ${name}: ${detail}`);
  const input = inputOf(codec);
  if (input === 'text') return { bytes: utf8(text), notes: [] };
  if (input === 'base64') {
    const digits = text.replaceAll(/\s/g, '');
    const bytes = Buffer.from(digits, 'base64');
    if (bytes.toString('base64') !== digits) throw invalid(`${codec.contentType} must be written in padded base64`);
    return { bytes, notes: [] };
  }
  let value: unknown;
  try {
    value = JSON.parse(text);
    if (codec.protobuf !== undefined) return { bytes: protobufType(codec.protobuf).fromJson(text), notes: [] };
  } catch (reason) {
    throw invalid(asError(reason).message);
  }
  const check = codec.jsonSchema === undefined ? { problems: [] } : await checkSchema(codec.jsonSchema, value);
  if ('problems' in check && check.problems.length > 0) throw invalid(check.problems.join('; '));
  // Joining the tokens removes the indentation, and keeps large integers as they were typed.
  const bytes = utf8([...jsonTokens(text)].join(''));
  return { bytes, notes: 'skipped' in check ? [`The payload was not validated: ${check.skipped}`] : [] };
}

export function priorityLevels({ priorities, priorityLevels: levels = 2 }: AnnouncedContract['settings']): number {
  return priorities === true ? Number(levels) : 1;
}

export function inputOf({ contentType, protobuf }: AnnouncedCodec): SendableContract['input'] {
  if (protobuf !== undefined || isJsonType(contentType)) return 'json';
  return contentType.startsWith('text/') ? 'text' : 'base64';
}

function exampleText({ jsonSchema = {}, protobuf }: AnnouncedCodec): string {
  try {
    return protobuf === undefined ? JSON.stringify(exampleOf(jsonSchema), null, 2) : protobufType(protobuf).example();
  } catch {
    return '{}'; // Sending reports why the type cannot be loaded.
  }
}
