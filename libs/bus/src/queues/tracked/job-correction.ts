import { type DecoderSettings, decodePayload } from '../../core/contracts/decoding.js';
import type { OutgoingMessage } from '../../core/engine.js';
import { HEADER } from '../../core/messages/headers.js';
import type { Sender } from '../../pipeline/send/sender.js';
import type { AnyQueue } from '../queue-backend.js';

/** They describe the value of their message. */
const PAYLOAD_HEADERS: readonly string[] = [
  HEADER.ceDataRef,
  HEADER.claimBytes,
  HEADER.claimSha256,
  HEADER.isUndefined,
  HEADER.version,
];
/** The other headers of the bus identify the job and hold its options. */
const BUS_HEADER = /^(tl-|ce_)/;

/** Replaces the payload in the message of a failed job. It resolves with the result of `send`. */
export type Correction = (
  message: OutgoingMessage,
  send: (corrected: OutgoingMessage) => Promise<boolean>,
) => Promise<boolean>;

export interface CorrectionDependencies extends DecoderSettings {
  readonly sender: Pick<Sender, 'build'>;
}

/** The payload passes the send interceptors and the claim check, and must decode as it will in the worker. */
export function payloadCorrection(
  deps: CorrectionDependencies,
  contract: AnyQueue,
  payload: () => unknown,
): Correction {
  return async (message, send) => {
    let isRetried = false;
    await deps.sender.build(contract, payload(), {}, async (built) => {
      const corrected = withContent(message, built.message);
      const position = { channel: contract.name, partition: 0, offset: 0, timestampMs: 0 };
      await decodePayload(contract.codec, { ...corrected, ...position, key: null, attempt: 1 }, deps);
      isRetried ||= await send(corrected); // An interceptor may send again, and need not return the result.
    });
    return isRetried;
  };
}

/** For tools, which lack the codec. The value must have the content type and the version of the job's message. */
export function valueCorrection(value: Uint8Array): Correction {
  return (message, send) => {
    const headers = new Map([...message.headers].filter(([name]) => name === HEADER.version));
    return send(withContent(message, { value, headers }));
  };
}

function withContent(message: OutgoingMessage, content: Pick<OutgoingMessage, 'value' | 'headers'>): OutgoingMessage {
  const kept = [...message.headers].filter(([name]) => !PAYLOAD_HEADERS.includes(name));
  const added = [...content.headers].filter(([name]) => PAYLOAD_HEADERS.includes(name) || !BUS_HEADER.test(name));
  return { ...message, value: content.value, headers: new Map([...kept, ...added]) };
}
