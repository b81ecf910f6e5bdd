/** The outcome of a send, as far as the client knows. */
export type Outcome = 'acknowledged' | 'failed' | 'unknown';

/** One record that a process passed to its producer. */
export interface Send {
  readonly process: number;
  readonly partition: number;
  /** Unique within the history. */
  readonly value: number;
  /** `failed`: definitely not in the log (rejected, or its transaction aborted). `unknown`: it may be in the log. */
  outcome: Outcome;
  /** The acknowledged offset, or -1. */
  offset: number;
}

/** A record as a consumer saw it. */
export interface Seen {
  readonly offset: number;
  readonly value: number;
}

/** What one consumer read from one partition between two position changes: an assignment, a seek or a rebalance. */
export interface Reading {
  readonly consumer: string;
  readonly partition: number;
  /**
   * Position jumps are anomalies only with `assign`. With `subscribe`, the consumer may lose and regain a partition.
   */
  readonly mode: 'assign' | 'subscribe';
  readonly seen: Seen[];
}

/** The sends and reads of a run, in order. */
export class History {
  readonly sends: Send[] = [];
  readonly readings: Reading[] = [];
  #values = 0;

  /** Records a new send with a unique value. */
  send(process: number, partition: number): Send {
    const send: Send = { process, partition, value: this.#values++, outcome: 'unknown', offset: -1 };
    this.sends.push(send);
    return send;
  }

  reading(consumer: string, partition: number, mode: Reading['mode']): Reading {
    const reading: Reading = { consumer, partition, mode, seen: [] };
    this.readings.push(reading);
    return reading;
  }
}
