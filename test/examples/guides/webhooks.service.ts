import { Injectable } from '@nestjs/common';
import { type Message, Reject, Work, exponential, json, queue } from 'trunkline';

export interface Webhook {
  url: string;
  body: string;
}

export const SendWebhook = queue('webhooks.send', json<Webhook>());

@Injectable()
export class WebhooksService {
  @Work(SendWebhook, { retry: { attempts: 8, backoff: exponential(1_000, 60_000) } })
  async send({ url, body }: Webhook, { signal }: Message) {
    const response = await fetch(url, { method: 'POST', body, signal });
    await response.body?.cancel();
    if (response.status === 410) throw new Reject('the endpoint was removed');
    if (!response.ok) throw new Error(`the endpoint responded with ${response.status}`);
  }
}
