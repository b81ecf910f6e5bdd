import { Injectable } from '@nestjs/common';
import { Bus, type Message, SlowTenant, Subscribe, Work, json, queue } from 'trunkline';
import { Usage } from './usage.js';

interface Webhook {
  readonly url: string;
  /** Delivery is at least once, so a receiver ignores an id that it has seen. */
  readonly eventId: string;
  readonly body: string;
}

const HOUR_MS = 3_600_000;

export const Deliver = queue('webhooks.deliver', json<Webhook>(), { timeoutMs: 10_000 });

/** Stands for a table of each customer's endpoints. Before you store a customer's URL, check that its host is public. */
@Injectable()
export class Endpoints {
  readonly byCustomer = new Map<string, readonly { readonly id: string; readonly url: string }[]>();
}

@Injectable()
export class Webhooks {
  constructor(
    private readonly bus: Bus,
    private readonly endpoints: Endpoints,
  ) {}

  /** An event's key is its customer. If a crash repeats the event, `dedupeId` keeps it from adding its jobs twice. */
  @Subscribe(Usage, { from: 'earliest' })
  async onUsage(usage: Usage, message: Message): Promise<void> {
    await this.fanOut(usage, message, 'live');
  }

  /** Sends a customer's retained events again, in the newest shape. For an hour, a `replayId` adds each job once. */
  async replay(customer: string, replayId: string): Promise<void> {
    for await (const { payload, message } of this.bus.history(Usage, { key: customer }))
      await this.fanOut(payload, message, `replay ${replayId}`);
  }

  @Work(Deliver)
  async deliver({ url, eventId, body }: Webhook, { signal }: Message): Promise<void> {
    const headers = { 'content-type': 'application/json', 'webhook-id': eventId };
    const response = await fetch(url, { method: 'POST', headers, body, signal, redirect: 'manual' });
    await response.body?.cancel();
    if (response.ok) return;
    const delayMs = retryAfterMs(response);
    throw delayMs === undefined ? new Error(`the endpoint responded with ${response.status}`) : new SlowTenant(delayMs);
  }

  /** The key keeps an endpoint's events in order. The tenant keeps a slow endpoint from delaying the others. */
  private async fanOut(usage: Usage, { id: eventId, key: customer }: Message, pass: string): Promise<void> {
    for (const { id, url } of this.endpoints.byCustomer.get(customer ?? '') ?? []) {
      const options = { tenant: id, key: id, dedupeId: `${pass} ${eventId} ${id}`, dedupeMs: HOUR_MS };
      await this.bus.enqueue(Deliver, { url, eventId, body: JSON.stringify(usage) }, options);
    }
  }
}

/** Retry-After is a number of seconds or a date. An endpoint chooses it, so it is kept between a second and an hour. */
function retryAfterMs({ headers }: Response): number | undefined {
  const value = headers.get('retry-after') ?? '';
  const delayMs = /^\d+$/.test(value) ? Number(value) * 1_000 : Date.parse(value) - Date.now();
  return Number.isNaN(delayMs) ? undefined : Math.min(Math.max(delayMs, 1_000), HOUR_MS);
}
