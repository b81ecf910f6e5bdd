import { APIS, EXTENSION_APIS } from '@trunkline/kafka-protocol';

/** What a proxy needs to know about a wire protocol. */
export interface Framing {
  /** The first request in `bytes`, or undefined if it is incomplete. */
  request(bytes: Buffer): { readonly size: number; readonly name: string } | undefined;
  /** The start of `bytes` that can be passed to the client, with the proxy's port in place of the server's. */
  response(bytes: Buffer, ports: { readonly server: number; readonly proxy: number }): Buffer | undefined;
}

export const KAFKA_FRAMING: Framing = {
  request(bytes) {
    const frame = kafkaFrame(bytes);
    if (frame === undefined) return undefined;
    const key = frame.readInt16BE(4);
    return {
      size: frame.length,
      name: [...APIS, ...EXTENSION_APIS].find((api) => api.key === key)?.name ?? `API ${key}`,
    };
  },
  response(bytes, { server, proxy }) {
    const [frame, advertised] = [kafkaFrame(bytes), kafkaAddress(server)];
    while (frame?.includes(advertised)) frame.set(kafkaAddress(proxy), frame.indexOf(advertised));
    return frame;
  },
};

export const REDIS_FRAMING: Framing = {
  request(bytes) {
    let size = 0;
    const readLength = (): number => {
      const [start, end] = [size + 1, bytes.indexOf('\r\n', size)];
      size = end + 2;
      return end < 0 ? Infinity : Number(bytes.toString('latin1', start, end));
    };
    const words: string[] = [];
    for (let remaining = readLength(); remaining > 0; remaining--) {
      const length = readLength();
      if (size + length + 2 > bytes.length) return undefined;
      words.push(bytes.toString('latin1', size, size + length));
      size += length + 2;
    }
    const [command = '', argument = '', , firstKey = ''] = words;
    return { size, name: `${command} ${command.startsWith('eval') ? firstKey : argument}` };
  },
  response: (bytes) => bytes,
};

function kafkaFrame(bytes: Buffer): Buffer | undefined {
  const size = bytes.length < 4 ? Infinity : 4 + bytes.readInt32BE(0);
  return size <= bytes.length ? bytes.subarray(0, size) : undefined;
}

function kafkaAddress(port: number): Buffer {
  return Buffer.concat([Buffer.from('127.0.0.1'), Buffer.of(0, 0, port >> 8, port & 0xff)]);
}
