import { create } from '@bufbuild/protobuf';
import { Injectable } from '@nestjs/common';
import { Bus, type Table } from 'trunkline';
import { Suppressions } from '../contracts.js';
import { type Suppression, SuppressionReason, SuppressionSchema } from '../gen/trunkline/email/v1/email_pb.js';

/** The addresses that must not be e-mailed. Every process keeps the complete list in memory and follows its changes. */
@Injectable()
export class SuppressionList {
  readonly #table: Table<Suppression>;

  constructor(private readonly bus: Bus) {
    this.#table = bus.table(Suppressions);
  }

  /** Returns the suppression that blocks an e-mail, if any. Unsubscribing does not block transactional e-mails. */
  async find(address: string, isTransactional: boolean): Promise<Suppression | undefined> {
    await this.#table.ready();
    const bounced = this.#table.get(keyOf(address, SuppressionReason.BOUNCED));
    return isTransactional ? bounced : (bounced ?? this.#table.get(keyOf(address, SuppressionReason.UNSUBSCRIBED)));
  }

  async add(address: string, reason: SuppressionReason, detail: string): Promise<void> {
    const sinceMs = BigInt(Date.now());
    const suppression = create(SuppressionSchema, { address: address.toLowerCase(), reason, detail, sinceMs });
    await this.bus.publish(Suppressions, suppression, { key: keyOf(address, reason) });
  }

  async remove(address: string, reason: SuppressionReason): Promise<void> {
    await this.bus.publish(Suppressions, null, { key: keyOf(address, reason) });
  }

  /** Returns the total count and up to `limit` entries, newest first. */
  async newest(limit: number): Promise<{ readonly count: number; readonly newest: readonly Suppression[] }> {
    await this.#table.ready();
    const all = Array.from(this.#table, ([, suppression]) => suppression);
    return { count: all.length, newest: all.slice(-limit).toReversed() };
  }
}

/** An address can be suppressed for both reasons, and each can be removed separately. */
function keyOf(address: string, reason: SuppressionReason): string {
  return `${address.toLowerCase()} ${SuppressionReason[reason]}`;
}
