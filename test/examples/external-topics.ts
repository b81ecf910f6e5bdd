// The examples of another team's topic in docs/topics.md.
import { Injectable } from '@nestjs/common';
import { type CloudEvent, Subscribe, cloudEvent, json, topic } from 'trunkline';

interface Entry {
  readonly cents: number;
}

export const Ledger = topic('ledger', json(), { external: true, kindHeader: '__TypeId__' });
export const Booked = Ledger.eventKind('com.example.EntryBooked', json<Entry>());

export const Payments = topic('payments', cloudEvent(json<Entry>()), { external: true });

@Injectable()
export class Revenue {
  cents = 0;

  @Subscribe(Payments)
  onPayment({ type, data }: CloudEvent<Entry>) {
    if (type === 'payment.settled') this.cents += data.cents;
  }
}
