import type { Link } from '@trunkline/kernel';
import { NodeNetwork } from '@trunkline/platform';
import { APIS } from '@trunkline/kafka-protocol';

const SIZE_BYTES = 4;

/** A TCP network that records the API name of every Kafka request written to it. */
export class RecordingNetwork extends NodeNetwork {
  #requests: string[] = [];

  override async connect(...args: Parameters<NodeNetwork['connect']>): Promise<Link> {
    const link = await super.connect(...args);
    const write = link.write.bind(link);
    let unread: Buffer = Buffer.alloc(0);
    link.write = (chunks) => {
      unread = this.#record(Buffer.concat([unread, ...chunks]));
      write(chunks);
    };
    return link;
  }

  /** Returns the requests since the last call, without those that a client may send in the background. */
  takeRequests(): string[] {
    return this.#requests.splice(0).filter((name) => name !== 'Metadata' && name !== 'ApiVersions');
  }

  /** Records the complete frames and returns the remaining bytes. */
  #record(bytes: Buffer): Buffer {
    let rest = bytes;
    while (rest.length >= SIZE_BYTES && rest.length >= SIZE_BYTES + rest.readInt32BE(0)) {
      const apiKey = rest.readInt16BE(SIZE_BYTES);
      this.#requests.push(APIS.find(({ key }) => key === apiKey)?.name ?? `API ${apiKey}`);
      rest = rest.subarray(SIZE_BYTES + rest.readInt32BE(0));
    }
    return rest;
  }
}
