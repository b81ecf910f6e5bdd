import { deepStrictEqual } from 'node:assert';
import { concatBytes } from '@trunkline/kernel';
import { subscribedTopics } from '@trunkline/broker-coordinator';
import * as protocol from '@trunkline/kafka-protocol';
import { mutateBytes } from '../mutate-bytes.js';
import { type Round, unlessRejected } from '../round.js';
import { Vocabulary } from '../vocabulary.js';

const MESSAGES_PER_ROUND = 100;
const MUTATIONS_PER_MESSAGE = 100;

const WIRE_MESSAGES = protocol.APIS.flatMap(({ request, response }): protocol.AnyMessage[] => [request, response]);
const STORED_MESSAGES = Object.entries(protocol).flatMap(([name, value]) =>
  /(Group|Offset|Share).*(Key|Value)$/.test(name) ? [value as protocol.AnyMessage] : [],
);

/** The bodies of every request and response, through the decoder alone. */
export function fuzzMessages(round: Round): void {
  for (let count = 0; count < MESSAGES_PER_ROUND; count++) fuzzBody(round.pick(WIRE_MESSAGES), round);
}

/** The subscriptions and assignments that group members exchange, and the records that coordinators store. */
export function fuzzGroupMetadata(round: Round): void {
  for (let count = 0; count < MESSAGES_PER_ROUND / 2; count++) {
    fuzzBody(round.pick(STORED_MESSAGES), round);
    const message = round.pick([protocol.ConsumerProtocolSubscription, protocol.ConsumerProtocolAssignment]);
    const version = round.between(message.versions);
    const valid = concatBytes([Uint8Array.of(0, version), validBody(message, version, round)]);
    for (let left = MUTATIONS_PER_MESSAGE; left > 0; left--) {
      const bytes = round.input(message.name, mutateBytes(valid, round));
      if (message === protocol.ConsumerProtocolAssignment) unlessRejected(() => protocol.decodeAssignment(bytes));
      else {
        const topics = unlessRejected(() => protocol.decodeSubscription(bytes))?.topics;
        if (topics !== undefined) deepStrictEqual(subscribedTopics(bytes), topics);
      }
    }
  }
}

function validBody(message: protocol.AnyMessage, version: number, round: Round): Uint8Array {
  return encoded(message, version, new Vocabulary(round, () => 0).generate(message.type, version));
}

function encoded(message: protocol.AnyMessage, version: number, value: unknown): Buffer {
  return Buffer.concat(protocol.encodeBody(message, version, value));
}

/** A mutated body is rejected, or its value survives encoding and decoding. */
function fuzzBody(message: protocol.AnyMessage, round: Round): void {
  const version = round.between(message.versions);
  const valid = validBody(message, version, round);
  const label = `${message.name} v${version}`;
  for (let left = MUTATIONS_PER_MESSAGE; left > 0; left--) {
    const bytes = round.input(label, mutateBytes(valid, round));
    const value = unlessRejected(() => protocol.decodeBody(message, version, bytes));
    if (value === undefined) continue;
    const again = encoded(message, version, value);
    if (again.equals(bytes)) continue;
    deepStrictEqual(encoded(message, version, protocol.decodeBody(message, version, again)), again);
  }
}
