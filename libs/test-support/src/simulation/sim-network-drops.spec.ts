import { describe, expect, it } from '@jest/globals';
import { fromUtf8, type Link, utf8 } from '@trunkline/kernel';
import { ManualClock } from '../fakes/manual-clock.js';
import { SimNetwork } from './sim-network.js';
import { SimRandom } from './sim-random.js';

const ADDRESS = { host: 'server', port: 1 };
const NO_EVENTS = { data() {}, drained() {}, closed() {} };

/** A client that is connected to a server, which collects what it receives. */
async function connected() {
  const clock = new ManualClock();
  const network = new SimNetwork({
    random: new SimRandom(1),
    after: (delayUs, _label, run) => clock.after(delayUs / 1000, run),
    latencyUs: { usual: 300, slow: 300, slowPercent: 0 },
  });
  const server = { received: '' };
  const accept = (link: Link) =>
    link.open({ ...NO_EVENTS, data: (bytes) => void (server.received += fromUtf8(bytes)) });
  await network.of('server').listen(ADDRESS, accept);
  const connecting = network.of('client').connect(ADDRESS, 1_000);
  clock.advance(10);
  const link = await connecting;
  link.open(NO_EVENTS);
  const send = (text: string, thenMs: number): void => {
    link.write([utf8(text)]);
    clock.advance(thenMs);
  };
  return { clock, network, server, link, send };
}

describe('dropped packets', () => {
  it('arrive at the next retransmission, long after the fault has ended', async () => {
    const { clock, network, server, send } = await connected();
    network.drop('client', 'server');
    send('a', 3_100); // The retransmissions are at 0.2, 0.6, 1.4, 3 and 6.2 s.
    network.heal();
    clock.advance(3_000);
    expect(server.received).toBe('');
    clock.advance(200);
    expect(server.received).toBe('a');
  });

  it('arrive although their sender has closed the connection', async () => {
    const { clock, network, server, link, send } = await connected();
    network.drop('client', 'server');
    send('a', 1_000);
    link.destroy();
    clock.advance(100);
    network.heal();
    clock.advance(1_000);
    expect(server.received).toBe('a');
  });

  it('let one flight through if only the acknowledgements are lost', async () => {
    const { network, server, send } = await connected();
    network.drop('server', 'client');
    send('a', 100);
    send('b', 100);
    expect(server.received).toBe('a');
  });

  it('affect only the given port', async () => {
    const { network, server, send } = await connected();
    network.drop('client', 'server', ADDRESS.port + 1);
    send('a', 100);
    network.drop('client', 'server', ADDRESS.port);
    send('b', 100);
    expect(server.received).toBe('a');
  });
});
