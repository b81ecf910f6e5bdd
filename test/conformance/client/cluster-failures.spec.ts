import { type AddressInfo, type Server, type Socket, connect, createServer } from 'node:net';
import { afterAll, afterEach, beforeAll, expect, it } from '@jest/globals';
import { KafkaClient } from '@trunkline/kafka-client';
import type { Network } from '@trunkline/kernel';
import { NodeNetwork } from '@trunkline/platform';
import { ListGroups, Metadata } from '@trunkline/kafka-protocol';
import { describeUnless } from '@trunkline/test-support';
import {
  type RestartableBroker,
  type TestedBroker,
  apacheKafka,
  nodePorts,
  ownKafkaSkipReason,
  trunkline,
} from './brokers.js';
import { codeOf } from './client-fixture.js';

/** A TCP proxy between the client and the broker. A test can drop or alter the bytes that the broker sends. */
class TcpProxy {
  readonly #sockets = new Set<Socket>();
  #server: Server | undefined;
  /** Receives the bytes from the broker, together with the client's socket. */
  onBrokerData: (bytes: Buffer, client: Socket) => void = (bytes, client) => void client.write(bytes);

  async start(bootstrap: string): Promise<void> {
    const [host = '', port = ''] = bootstrap.split(':');
    this.#server = createServer((client) => {
      const broker = connect({ host, port: Number(port) });
      for (const [socket, other] of [
        [client, broker],
        [broker, client],
      ] as const) {
        this.#sockets.add(socket);
        socket.setNoDelay(true);
        socket.on('error', () => {});
        socket.on('close', () => {
          this.#sockets.delete(socket);
          other.destroy();
        });
      }
      client.on('data', (bytes) => void broker.write(bytes));
      broker.on('data', (bytes) => this.onBrokerData(bytes, client));
    });
    const server = this.#server;
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  }

  get network(): Network {
    const tcp = new NodeNetwork();
    return {
      listen: (address, accept) => tcp.listen(address, accept),
      connect: (_, timeoutMs) => tcp.connect({ host: '127.0.0.1', port: this.#port }, timeoutMs),
    };
  }

  get #port(): number {
    const bound = this.#server?.address() as AddressInfo | null | undefined;
    return bound?.port ?? 0;
  }

  close(): void {
    for (const socket of this.#sockets) socket.destroy();
    this.#server?.close();
  }
}

describeFailures(trunkline);
describeFailures(apacheKafka, ownKafkaSkipReason);

function describeFailures(tested: TestedBroker, skipReason?: string): void {
  describeUnless(skipReason, `a client with a failing connection to ${tested.name}`, () => {
    let broker: RestartableBroker;
    let proxy: TcpProxy;
    let client: KafkaClient;
    const metadata = { topics: [], allowAutoTopicCreation: false };
    const anyBroker = { kind: 'anyone' } as const;

    beforeAll(async () => {
      broker = await tested.startRestartable();
    });

    afterEach(async () => {
      await client.close();
      proxy.close();
    });

    afterAll(() => broker.close());

    async function connectClient(requestTimeoutMs = 30_000): Promise<void> {
      proxy = new TcpProxy();
      await proxy.start(broker.bootstrap);
      const options = { bootstrap: broker.bootstrap, requestTimeoutMs };
      client = new KafkaClient(options, nodePorts({ network: proxy.network }));
      await client.connect();
    }

    it('fails with DISCONNECTED when the connection is cut in the middle of a frame, then recovers', async () => {
      await connectClient();
      proxy.onBrokerData = (bytes, socket) => void socket.write(bytes.subarray(0, 6), () => socket.destroy());
      expect(await codeOf(client.cluster.request(anyBroker, Metadata, metadata))).toBe('DISCONNECTED');
      proxy.onBrokerData = (bytes, socket) => void socket.write(bytes);
      expect(await codeOf(client.cluster.request(anyBroker, Metadata, metadata))).toBe('no error');
    });

    it('reads a response that arrives byte by byte', async () => {
      await connectClient();
      proxy.onBrokerData = (bytes, socket) => {
        for (const byte of bytes) socket.write(Buffer.of(byte));
      };
      const { body } = await client.cluster.request(anyBroker, Metadata, metadata);
      expect(body.brokers).toHaveLength(1);
    });

    it('abandons a connection that drops responses and opens a new one', async () => {
      await connectClient();
      proxy.onBrokerData = () => {};
      const [nodeId = -1] = client.cluster.image.brokers.keys();
      const target = { kind: 'node', nodeId } as const;
      expect(await codeOf(client.cluster.request(target, Metadata, metadata, { timeoutMs: 300 }))).toBe('TIMED_OUT');
      proxy.onBrokerData = (bytes, socket) => void socket.write(bytes);
      expect(await codeOf(client.cluster.request(target, Metadata, metadata))).toBe('no error');
    });

    it('closes a connection with corrupted bytes and reports PROTOCOL_VIOLATION', async () => {
      await connectClient();
      proxy.onBrokerData = (bytes, socket) => {
        bytes[7] = 0xee; // The last byte of the correlation id.
        socket.write(bytes);
      };
      expect(await codeOf(client.cluster.request(anyBroker, Metadata, metadata))).toBe('PROTOCOL_VIOLATION');
      proxy.onBrokerData = (bytes, socket) => void socket.write(bytes);
      expect(await codeOf(client.cluster.request(anyBroker, Metadata, metadata))).toBe('no error');
    });

    it('waits for a killed broker to restart', async () => {
      await connectClient();
      const [nodeId = -1] = client.cluster.image.brokers.keys();
      await broker.kill();
      const pending = client.cluster.requestWithRetries(
        { kind: 'node', nodeId },
        ListGroups,
        {},
        { timeoutMs: 60_000 },
      );
      await broker.start();
      expect((await pending).nodeId).toBe(nodeId);
    });

    it('finds the coordinator again after the broker was killed', async () => {
      await connectClient(90_000); // The request timeout also bounds the lookup, which must outlast a full restart.
      const found = await client.cluster.coordinator('group', 'cluster-failures');
      await broker.kill();
      const pending = client.cluster.coordinator('group', 'cluster-failures-2');
      await broker.start();
      expect(await pending).toBe(found);
    });
  });
}
