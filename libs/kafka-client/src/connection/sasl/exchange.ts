/** The client's side of one SASL exchange. */
export interface SaslExchange {
  readonly first: Uint8Array;
  /** Returns the reply to a challenge, or undefined once the exchange has succeeded. Rejects with a KafkaError. */
  next(challenge: Uint8Array): Promise<Uint8Array | undefined>;
}
