import { expect, it } from '@jest/globals';
import { nodeId } from '@trunkline/kernel';
import { UnregisterBroker } from '@trunkline/protocol';
import { currentControllerChannel, currentPeers } from './peer-adapters.js';

const REQUEST = { brokerId: 4 };

/** Implements the released interfaces, and responds with its arguments. */
class Released {
  async ask(...received: unknown[]): Promise<never> {
    return this.request(received) as never;
  }
  onLost(): void {}
  private request(received: unknown[]): unknown {
    return { received };
  }
}

it('passes the connection name to released peers as `lane`', async () => {
  const options = { timeoutMs: 5, connectionName: 'replica' };
  expect(await currentPeers(new Released()).request(nodeId(1), UnregisterBroker, REQUEST, options)).toEqual({
    received: [1, UnregisterBroker, REQUEST, { timeoutMs: 5, lane: 'replica' }],
  });
});

it('sends a request through a released controller channel', async () => {
  expect(await currentControllerChannel(new Released()).request(UnregisterBroker, REQUEST, 5)).toEqual({
    received: [UnregisterBroker, REQUEST, 5],
  });
});
