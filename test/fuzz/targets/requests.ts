import { deepStrictEqual } from 'node:assert';
import { setImmediate as nextTick } from 'node:timers/promises';
import { type AnyHandler, HANDLERS, servedVersions } from '@trunkline/broker';
import { utf8 } from '@trunkline/kernel';
import * as apis from '@trunkline/kafka-protocol';
import { PASSWORD } from '../credentials.js';
import { FuzzedBroker } from '../fuzzed-broker.js';
import { framed, mutateBytes } from '../mutate-bytes.js';
import { mutateField } from '../mutate-fields.js';
import { RawConnection, requestFrame } from '../raw-connection.js';
import type { Round } from '../round.js';
import { Vocabulary } from '../vocabulary.js';

const REQUESTS_PER_ROUND = 2_000;
/** Connections with a parked request stay open, so that later requests meet them. */
const PARKED_MAX = 8;

const AUTHORIZER = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS',
  'allow.everyone.if.no.acl.found': 'true',
};
const QUORUM = {
  'process.roles': 'broker,controller',
  'controller.quorum.voters': '1@127.0.0.1:9093',
  'controller.listener.names': 'CONTROLLER',
  listeners: 'PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093,SECURED://127.0.0.1:9094',
};
const LOGIN = [
  framed(requestFrame(apis.SaslHandshake, 1, { mechanism: 'PLAIN' })),
  framed(requestFrame(apis.SaslAuthenticate, 2, { authBytes: utf8(`\0alice\0${PASSWORD}`) })),
];

/**
 * Requests of every API from a client that has logged in, with and without an authorizer. Only a node of a quorum serves
 * the APIs between nodes. Those may unregister it or end its leadership, so it need not store records afterwards.
 */
export async function fuzzRequests(round: Round, mode: 'alone' | 'quorum'): Promise<void> {
  const settings = { ...(round.chance(50) && AUTHORIZER), ...(mode === 'quorum' && QUORUM) };
  const fuzzed = await new FuzzedBroker(round.seed, settings).start();
  const vocabulary = new Vocabulary(round, () => fuzzed.clock.nowMs(), fuzzed.witnessId);
  vocabulary.learn(await fuzzed.send(apis.Metadata, 12, { topics: null }));
  // A round favors a few APIs, so that their requests build on each other.
  const handlers = HANDLERS.filter(({ between }) => mode === 'quorum' || between !== 'nodes');
  const favored = Array.from({ length: 12 }, () => round.pick(handlers));
  const parked: RawConnection[] = [];
  let connection: RawConnection | undefined;
  while (round.inputs < REQUESTS_PER_ROUND && !fuzzed.errors.some((line) => mode === 'alone' || isInternal(line))) {
    if (connection?.isOpen !== true) connection = await logIn(fuzzed);
    if (fuzzed.hasEnded) break;
    const { api, version, frame, isWellFormed } = nextRequest(
      round.pick(round.chance(50) ? favored : handlers),
      vocabulary,
      round,
    );
    connection.link.write([framed(round.input(`${api.name} v${version}`, frame))]);
    await nextTick();
    const response = connection.responses.pop();
    if (response === undefined && connection.isOpen) {
      if (parked.push(connection) > PARKED_MAX) parked.shift()!.link.destroy();
      connection = undefined;
    } else if (response !== undefined && isWellFormed) vocabulary.learn(checked(api, version, response));
    fuzzed.clock.advance(round.chance(1) ? 2_000 : 5);
  }
  for (const open of [connection, ...parked]) open?.link.destroy();
  deepStrictEqual(mode === 'alone' ? fuzzed.errors : fuzzed.errors.filter(isInternal), []);
  if (mode === 'alone') return fuzzed.checkAndStop();
  if (!fuzzed.hasEnded) await fuzzed.checkIdle();
  await fuzzed.stop();
  deepStrictEqual(fuzzed.errors.filter(isInternal), []);
}

function isInternal(line: string): boolean {
  return /\n +at |TypeError|RangeError|Cannot read|is not a function|nvariant/.test(line);
}

async function logIn(fuzzed: FuzzedBroker): Promise<RawConnection> {
  const connection = new RawConnection(fuzzed.broker.link('SECURED'));
  connection.link.write(LOGIN);
  await fuzzed.until('a login has finished', () => connection.responses.length === LOGIN.length || fuzzed.hasEnded);
  connection.responses.length = 0;
  return connection;
}

/** A valid request, one with changed fields, or one with changed bytes. */
function nextRequest(handler: AnyHandler, vocabulary: Vocabulary, round: Round) {
  const { api } = handler;
  const versions = servedVersions(handler);
  const version = round.chance(50) ? versions[1] : round.between(versions);
  let body = vocabulary.generate(api.request.type, version);
  if (api.key === apis.Envelope.key) {
    const inner = round.pick(HANDLERS.filter((one) => 'decide' in one));
    const requestData: Uint8Array = nextRequest(inner, vocabulary, round).frame;
    body = { requestData, requestPrincipal: null, clientHostAddress: Uint8Array.of(127, 0, 0, 1) };
  }
  for (let left = round.pick([0, 1, 1, 2]); left > 0; left--)
    body = mutateField(api.request.type, version, body, round);
  const frame = requestFrame(api, version, body);
  const isWellFormed = round.chance(80);
  return { api, version, frame: isWellFormed ? frame : mutateBytes(frame, round), isWellFormed };
}

/** Decodes a response, which throws if the broker has written a malformed one. */
function checked(api: apis.AnyApi, version: number, frame: Uint8Array): unknown {
  return apis.decodeResponse(api, version, frame).body;
}
