import type { Link } from '@trunkline/kernel';
import { type AnyApi, FRAME_SIZE_BYTES, encodeRequest } from '@trunkline/kafka-protocol';
import { ReceivedFrames } from '../../libs/test-support/src/broker/received-frames.js';

/** A request without its size prefix. */
export function requestFrame(api: AnyApi, version: number, body: unknown, correlationId = 1): Buffer {
  const chunks = encodeRequest(api, version, { correlationId, clientId: 'fuzz' }, body as never);
  return Buffer.concat(chunks).subarray(FRAME_SIZE_BYTES);
}

/** A connection that sends any bytes, and collects the frames that it receives. */
export class RawConnection {
  readonly responses: Uint8Array[] = [];
  isOpen = true;

  constructor(readonly link: Link) {
    const frames = new ReceivedFrames();
    link.open({
      data: (bytes) => void this.responses.push(...frames.take(bytes)),
      drained: () => {},
      closed: () => void (this.isOpen = false),
    });
  }
}
