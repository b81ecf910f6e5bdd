import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, describe, expect, it } from '@jest/globals';
import type { Disk, DiskFile } from '@trunkline/kernel';
import { NodeDisk, NodeNetwork } from '@trunkline/platform';
import { ApiVersions, Metadata } from '@trunkline/kafka-protocol';
import {
  InProcessNetwork,
  LinkClient,
  type TestBroker,
  startTestBroker,
  itUnless,
  whyNotPosix,
} from '@trunkline/test-support';
import { StartFault, handler } from './index.js';

let broker: TestBroker | undefined;
const dirs: string[] = [];
afterEach(async () => {
  await broker?.stop();
  broker = undefined;
  for (const dir of dirs.splice(0)) rmSync(dir, { recursive: true, force: true });
});

function directory(): string {
  const dir = mkdtempSync(join(tmpdir(), 'trunkline-start-'));
  dirs.push(dir);
  return dir;
}

/** A disk on which every open fails. */
class FailingDisk extends NodeDisk {
  constructor(private readonly code: string) {
    super();
  }
  override open(name: string): Promise<DiskFile> {
    return Promise.reject(Object.assign(new Error(`${this.code}: ${name}`), { code: this.code }));
  }
}

const versions = handler({
  api: ApiVersions,
  handle: () => ({ errorCode: 0, apiKeys: [{ apiKey: 18, minVersion: 0, maxVersion: 4 }] }),
  failed: () => ({ errorCode: -1, apiKeys: [] }),
});

describe('a broker', () => {
  it('responds over an in-process link', async () => {
    broker = await startTestBroker({ handlers: [versions] });
    const response = await broker.send(ApiVersions, 3, { clientSoftwareName: 'test', clientSoftwareVersion: '1' });
    expect(response.apiKeys).toEqual([{ apiKey: 18, minVersion: 0, maxVersion: 4 }]);
  });

  it('restarts on its directory, and rejects a second broker there', async () => {
    broker = await startTestBroker({ handlers: [versions] });
    await expect(startTestBroker({ dataDir: broker.dataDir })).rejects.toThrow('it is locked by another process');
    const { clusterId } = broker.broker.components.metadata.image;
    await broker.restart();
    expect(broker.broker.components.metadata.image.clusterId).toBe(clusterId);
    await broker.send(ApiVersions, 0, {});
  });
});

describe('a failed start', () => {
  it.each([
    ['ENOSPC', 'its volume is full; free some space'],
    ['EACCES', 'permission denied'],
    ['EROFS', 'it is on a read-only volume'],
    ['EIO', 'its disk reports errors'],
    ['EMFILE', 'too many files are open'],
  ])('explains what to do about %s, and leaves nothing open', async (code, text) => {
    const dataDir = directory();
    const starting = startTestBroker({ dataDir, disk: new FailingDisk(code) as Disk });
    await expect(starting).rejects.toThrow(`the data directory ${dataDir} cannot be used: ${text}`);
    await expect(starting).rejects.toBeInstanceOf(StartFault);
    broker = await startTestBroker({ dataDir });
  });

  it('names a port that is in use, and releases the directory and the other listeners', async () => {
    const network = new InProcessNetwork();
    const dataDir = directory();
    const taken = await network.listen({ host: '127.0.0.1', port: 5 }, () => {});
    const config = {
      listeners: 'A://127.0.0.1:4,B://127.0.0.1:5',
      'listener.security.protocol.map': 'A:PLAINTEXT,B:PLAINTEXT',
    };
    const text =
      'cannot listen on 127.0.0.1:5: the port is in use by another process; choose another with --listeners B://';
    await expect(startTestBroker({ dataDir, network, config })).rejects.toThrow(text);
    await taken.close();
    broker = await startTestBroker({ dataDir, network, config });
  });
});

describe('the listeners of a broker', () => {
  it('advertise the address of the listener that the client used', async () => {
    const network = new NodeNetwork();
    const config = {
      listeners: 'IN://127.0.0.1:0,OUT://localhost:0',
      'advertised.listeners': 'OUT://outside.example:7777',
      'listener.security.protocol.map': 'IN:PLAINTEXT,OUT:PLAINTEXT',
    };
    broker = await startTestBroker({ network, config });
    const reported: unknown[] = [];
    for (const { address } of broker.broker.addresses) {
      const client = new LinkClient(await network.connect(address, 20_000));
      const { brokers } = await client.send(Metadata, 9, { topics: [] });
      reported.push(brokers.map(({ host, port }) => ({ host, port })));
      client.close();
    }
    const [inside] = broker.broker.addresses;
    expect(inside?.advertised.port).toBeGreaterThan(0);
    expect(reported).toEqual([[inside?.advertised], [{ host: 'outside.example', port: 7777 }]]);
  });

  itUnless(whyNotPosix('sockets'), 'advertise the TCP address to clients of a Unix socket', async () => {
    const network = new NodeNetwork();
    const path = join(directory(), 'broker.sock');
    const config = {
      listeners: `LOCAL://unix:${path},TCP://127.0.0.1:0`,
      'listener.security.protocol.map': 'LOCAL:PLAINTEXT,TCP:PLAINTEXT',
    };
    broker = await startTestBroker({ network, config });
    const client = new LinkClient(await network.connect({ path }, 20_000));
    const { brokers } = await client.send(Metadata, 9, { topics: [] });
    expect(brokers.map(({ port }) => port)).toEqual([broker.broker.addresses[1]?.advertised.port]);
    expect(brokers[0]?.port).toBeGreaterThan(0);
    client.close();
  });
});

describe('a broker that closes', () => {
  it('is no longer ready, closes its connections, and may be closed twice', async () => {
    broker = await startTestBroker();
    const client = broker.connect();
    await client.send(ApiVersions, 0, {});
    expect(broker.broker.ready).toBe(true);
    const closing = [broker.broker.close(), broker.broker.close()];
    expect(broker.broker.ready).toBe(false);
    await Promise.all([...closing, client.closed]);
    expect(broker.broker.metrics.connectionsOpen).toBe(0);
  });
});
