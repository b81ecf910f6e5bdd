import { Injectable } from '@nestjs/common';
import { type Bus, type Message, RetryLater, Subscribe, json, queue, topic } from 'trunkline';
import { PostgresInbox } from 'trunkline/postgres';

interface Metered {
  customer: string;
  units: number;
}

const Usage = topic('usage', json<Metered>());
const Payments = topic('payments', json());
const Charged = Payments.eventKind('charged', json<{ cents: number }>());
const Refunded = Payments.eventKind('refunded', json<{ cents: number; reason: string }>());
const Deliver = queue('webhooks.deliver', json<{ cents: number }>());

export async function replayCustomer(bus: Bus, customer: string) {
  for await (const { payload, message } of bus.history([Charged, Refunded], { key: customer })) {
    await bus.enqueue(Deliver, payload, { key: customer, tenant: customer, cause: message });
  }
}

@Injectable()
export class Totals {
  constructor(private readonly inbox: PostgresInbox) {}

  @Subscribe(Usage, { group: 'totals', from: 'earliest', batch: { size: 100 } })
  async total(events: Metered[], messages: Message[]) {
    await this.inbox.once('billing.totals', messages, async (sql, _fresh, indexes) => {
      const rows = JSON.stringify(indexes.map((index) => events[index]));
      await sql.query('INSERT INTO usage SELECT * FROM json_populate_recordset(null::usage, $1)', [rows]);
    });
  }
}

export async function awaitMetering(bus: Bus, midnightMs: number) {
  const { oldestAtMs = Infinity } = await bus.group(Usage, 'metering').backlog();
  if (oldestAtMs < midnightMs) throw new RetryLater(60_000);
}
