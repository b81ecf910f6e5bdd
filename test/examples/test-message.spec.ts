// An example of docs/testing.md.
import { expect, it } from '@jest/globals';
import type { Message } from 'trunkline';
import { testMessage } from 'trunkline/testing';

class Webhooks {
  readonly disabled: (string | undefined)[] = [];

  async deliver({ url }: { url: string }, message: Message): Promise<void> {
    if (message.isLastAttempt === true) this.disabled.push(message.tenant);
    throw new Error(`${url} responded with 503`);
  }
}

it('disables an endpoint after its last attempt', async () => {
  const [webhooks, url] = [new Webhooks(), 'https://example.com/hook'];
  const message = testMessage({ tenant: 'acme', isLastAttempt: true });
  await expect(webhooks.deliver({ url }, message)).rejects.toThrow('503');
  expect(webhooks.disabled).toEqual(['acme']);
});
