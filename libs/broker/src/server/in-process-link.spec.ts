import { describe, expect, it } from '@jest/globals';
import type { Link } from '@trunkline/kernel';
import { inProcessLinks } from './in-process-link.js';

class Owner {
  readonly got: Uint8Array[] = [];
  drains = 0;
  readonly ends: (Error | undefined)[] = [];

  constructor(readonly link: Link) {
    link.open({
      data: (bytes) => void this.got.push(bytes),
      drained: () => void (this.drains += 1),
      closed: (reason) => void this.ends.push(reason),
    });
  }
  get text(): string {
    return this.got.map((bytes) => new TextDecoder().decode(bytes)).join('');
  }
  say(text: string): Uint8Array {
    const bytes = new TextEncoder().encode(text);
    this.link.write([bytes]);
    return bytes;
  }
}

const pair = (): [Owner, Owner] => {
  const [client, server] = inProcessLinks('client', 'server', setImmediate);
  return [new Owner(client), new Owner(server)];
};
const ticks = async (): Promise<void> => {
  for (let attempt = 0; attempt < 5; attempt++) await new Promise((resolve) => setImmediate(resolve));
};

describe('an in-process link', () => {
  it('copies bytes both ways asynchronously, and names the remote end', async () => {
    const [client, server] = pair();
    const mine = client.say('hello ');
    client.say('server');
    server.say('hello client');
    expect([server.text, client.link.pendingBytes]).toEqual(['', 12]);
    await ticks();
    mine.fill(0);
    expect([server.text, client.text]).toEqual(['hello server', 'hello client']);
    expect([client.link.pendingBytes, client.drains, server.drains]).toEqual([0, 1, 1]);
    expect([client.link.remote, server.link.remote]).toEqual(['server', 'client']);
  });

  it('makes the sender wait while the receiver is paused', async () => {
    const [client, server] = pair();
    server.link.pause();
    client.say('wait');
    await ticks();
    expect([server.text, client.link.pendingBytes, client.drains]).toEqual(['', 4, 0]);
    server.link.resume();
    await ticks();
    expect([server.text, client.link.pendingBytes, client.drains]).toEqual(['wait', 0, 1]);
  });

  it('delivers what was written before it ended, and notifies both sides once', async () => {
    const [client, server] = pair();
    client.say('last words');
    client.link.end();
    client.say('too late');
    await ticks();
    client.link.end();
    server.link.destroy();
    await ticks();
    expect(server.text).toBe('last words');
    expect([client.ends, server.ends]).toEqual([[undefined], [undefined]]);
  });

  it('reports an error to the other side when it is destroyed', async () => {
    const [client, server] = pair();
    client.say('lost');
    server.link.destroy();
    await ticks();
    expect(server.ends).toEqual([undefined]);
    expect(client.ends).toEqual([expect.any(Error)]);
    expect(client.link.pendingBytes).toBe(0);
  });

  it('buffers what arrives before it is opened', async () => {
    const [client, server] = inProcessLinks('client', 'server', setImmediate);
    const early = new Owner(client);
    early.say('early');
    await ticks();
    const timeout = new Owner(server);
    await ticks();
    expect(timeout.text).toBe('early');
  });
});
