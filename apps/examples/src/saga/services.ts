// Mocks of your database and of two other services. Every method is safe to repeat with the same order id.
import { Injectable } from '@nestjs/common';

type Outcome = 'confirmed' | 'cancelled';

export class CardDeclined extends Error {}

@Injectable()
export class Outcomes {
  readonly byOrder = new Map<string, Outcome>();

  async isDecided(id: string): Promise<boolean> {
    return this.byOrder.has(id);
  }

  /** Stores the first outcome of an order, and returns the stored one to every caller. docs/steps.md has the SQL. */
  async decide(id: string, proposed: Outcome): Promise<Outcome> {
    const outcome = this.byOrder.get(id) ?? proposed;
    this.byOrder.set(id, outcome);
    return outcome;
  }
}

@Injectable()
export class Stock {
  readonly byOrder = new Map<string, 'reserved' | 'released'>();

  async reserve(id: string): Promise<void> {
    if (!this.byOrder.has(id)) this.byOrder.set(id, 'reserved');
  }

  async release(id: string): Promise<void> {
    this.byOrder.set(id, 'released');
  }
}

@Injectable()
export class Payments {
  readonly byOrder = new Map<string, 'charged' | 'refunded' | 'voided'>();

  async charge(id: string, cents: number): Promise<void> {
    if (cents > 10_000) throw new CardDeclined(`order ${id} exceeds the card's limit`);
    if (!this.byOrder.has(id)) this.byOrder.set(id, 'charged');
  }

  /** Voids an order without a charge, so that a charge that is still in flight has no effect. */
  async refund(id: string): Promise<void> {
    const state = this.byOrder.get(id) ?? 'voided';
    this.byOrder.set(id, state === 'charged' ? 'refunded' : state);
  }
}
