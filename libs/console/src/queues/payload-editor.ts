import { isUtf8 } from 'node:buffer';
import { isDeepStrictEqual } from 'node:util';
import { HEADER, headerText } from '@trunkline/bus';
import { type AnnouncedCodec, jobOptionsOf } from '@trunkline/bus/engine';
import { messageVersion } from '@trunkline/bus/internal';
import { HttpError } from '../core/route.js';
import type { PayloadDecoder, StoredMessage } from '../payloads/decoder.js';
import { payloadView } from '../payloads/payload-view.js';
import { encodeInput, inputOf, whyUnsupported } from '../send/payload-input.js';
import type { PayloadDraft } from './api-types.js';

const LENGTH_MAX = 1_048_576;
const TOO_LARGE = { unsupported: 'It is larger than 1 MiB.' };

/** Converts the payload of one job to text and back, in the format and version in which it is stored. */
export class PayloadEditor {
  readonly #codec: AnnouncedCodec;

  constructor(
    private readonly decoder: PayloadDecoder,
    private readonly message: Pick<StoredMessage, 'channel' | 'value' | 'headers'>,
  ) {
    const announced = decoder.codecOf(message);
    const contentType =
      headerText(message.headers, HEADER.contentType) || (announced?.contentType ?? 'application/json');
    // The JSON Schema of a queue does not apply to its kinds. A protobuf type is named in the content type.
    const isOwn = jobOptionsOf(message.headers).kind === undefined || announced?.protobuf !== undefined;
    const isAnnouncedVersion = messageVersion(message.headers) === (announced?.version ?? 1);
    this.#codec = isOwn && isAnnouncedVersion && announced?.contentType === contentType ? announced : { contentType };
  }

  /** A payload that cannot be shown completely has no draft, because saving it would lose the rest. */
  draft(): PayloadDraft {
    const codec = this.#codec;
    const unsupported = whyUnsupported('queue', codec);
    if (unsupported !== undefined) return { unsupported };
    const view = payloadView(this.message, codec, { maxLength: LENGTH_MAX });
    if (view.format === 'claim') return { unsupported: 'It is in a claim store, which the console does not read.' };
    const bytes = Buffer.from(this.message.value ?? []);
    if (bytes.length > LENGTH_MAX) return TOO_LARGE;
    const { redaction } = this.decoder;
    if (redaction && !isDeepStrictEqual(view, payloadView(this.message, codec, { maxLength: LENGTH_MAX, redaction })))
      return { unsupported: 'It has redacted values.' };
    const form = { input: inputOf(codec), hasSchema: (codec.jsonSchema ?? codec.protobuf) !== undefined };
    if (form.input === 'base64') return { ...form, text: bytes.toString('base64') };
    if (view.format === 'json' && form.input === 'json')
      return view.isTruncated ? TOO_LARGE : { ...form, text: view.text };
    if (codec.protobuf !== undefined || !isUtf8(bytes))
      return { unsupported: `It is not valid as ${codec.contentType}.` };
    if (form.input === 'text' && bytes.includes('\r'))
      return { unsupported: 'A browser would remove its carriage returns.' };
    return { ...form, text: bytes.toString() };
  }

  /** Responds with 400 if the text is invalid. */
  async encode(text: string): ReturnType<typeof encodeInput> {
    const unsupported = whyUnsupported('queue', this.#codec);
    if (unsupported !== undefined) throw new HttpError(422, `${this.message.channel}: ${unsupported}`);
    return await encodeInput({ name: this.message.channel, payload: this.#codec }, text);
  }
}
