import { ok } from 'node:assert';
import { setImmediate as nextTick } from 'node:timers/promises';
import { HANDLERS, servedVersions } from '@trunkline/broker';
import { fromUtf8, utf8 } from '@trunkline/kernel';
import { loadNodeSecurity } from '@trunkline/platform';
import * as apis from '@trunkline/kafka-protocol';
import { TestTokenIssuer } from '../../../libs/test-support/src/servers/test-token-issuer.js';
import { HASHES, PASSWORD, saltedPassword } from '../credentials.js';
import { FuzzedBroker } from '../fuzzed-broker.js';
import { framed, mutateBytes } from '../mutate-bytes.js';
import { RawConnection, requestFrame } from '../raw-connection.js';
import type { Round } from '../round.js';
import { Vocabulary } from '../vocabulary.js';

const INPUTS_PER_ROUND = 2_000;
const MECHANISMS = ['PLAIN', 'PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-256', 'OAUTHBEARER'];
const [TRUSTED, FOREIGN] = [new TestTokenIssuer(), new TestTokenIssuer()];
const TOKENS = { right: TRUSTED.token('alice'), wrong: FOREIGN.token('alice') };
/** A rejected token request names the user of its connection. */
const WHO_AM_I = requestFrame(apis.CreateDelegationToken, 2, { renewers: [], maxLifetimeMs: -1n });

/** Connections that have not logged in. One is served only if it knows the secret, and only as that secret's user. */
export async function fuzzLogin(round: Round): Promise<void> {
  const settings = {
    'sasl.enabled.mechanisms': MECHANISMS.join(),
    'connections.max.reauth.ms': round.pick(['0', '60000']),
    ...TestTokenIssuer.settings('file:///keys.json'),
  };
  const security = { ...(await loadNodeSecurity()), read: async () => TRUSTED.keySet };
  const fuzzed = await new FuzzedBroker(round.seed, settings, async () => security).start();
  let admitted = 0;
  while (round.inputs < INPUTS_PER_ROUND) {
    const login = new Login(fuzzed, round, round.chance(50));
    await login.run();
    if (login.knowsSecret && round.chance(20)) await login.run();
    const user = await login.user();
    ok(user === undefined || (login.knowsSecret && user === 'alice'), `a connection was admitted as ${user}`);
    if (user !== undefined) admitted += 1;
  }
  ok(admitted > 0, 'no login has succeeded, so the mutations did not start from valid ones');
  await fuzzed.checkAndStop();
}

class Login {
  readonly #connection: RawConnection;
  #isBare = false;

  constructor(
    private readonly fuzzed: FuzzedBroker,
    private readonly round: Round,
    readonly knowsSecret: boolean,
  ) {
    this.#connection = new RawConnection(fuzzed.broker.link('SECURED'));
  }

  async run(): Promise<void> {
    const { round, knowsSecret } = this;
    const mechanism = round.pick(MECHANISMS);
    if (round.chance(20)) await this.#send(this.#otherRequest());
    this.#isBare = round.chance(30);
    await this.#send(requestFrame(apis.SaslHandshake, this.#isBare ? 0 : 1, { mechanism }));
    if (round.chance(5)) await this.#send(this.#otherRequest());
    if (mechanism === 'PLAIN') await this.#step(`\0alice\0${knowsSecret ? PASSWORD : 'guess'}`);
    else if (mechanism === 'SCRAM-SHA-256') await this.#scram();
    else await this.#step(`n,,\u0001auth=Bearer ${knowsSecret ? TOKENS.right : TOKENS.wrong}\u0001\u0001`);
  }

  /** The user as whom the broker serves this connection, if it does. Closes the connection. */
  async user(): Promise<string | undefined> {
    const response = await this.#exchange(WHO_AM_I);
    // Bytes that are not framed may leave the broker waiting for more, so no response is awaited.
    this.#connection.link.write([mutateBytes(framed(WHO_AM_I), this.round)]);
    this.#connection.link.end();
    return response && apis.decodeResponse(apis.CreateDelegationToken, 2, response).body.principalName;
  }

  async #scram(): Promise<void> {
    const bare = 'n=alice,r=nonce';
    const challenge = await this.#step(`n,,${bare}`);
    const unsigned = `c=biws,${challenge.split(',', 1)[0]}`;
    const { clientKey, storedKey } = apis.scramKeys(
      HASHES,
      'sha256',
      this.knowsSecret ? saltedPassword : utf8('guess'),
    );
    const signature = HASHES.hmac('sha256', storedKey, utf8(`${bare},${challenge},${unsigned}`));
    await this.#step(`${unsigned},p=${apis.scramMask(clientKey, signature).toBase64()}`);
  }

  /** Sends a SASL message, and returns the challenge of the response if it has one. */
  async #step(message: string): Promise<string> {
    const authBytes = this.round.chance(40) ? mutateBytes(utf8(message), this.round) : utf8(message);
    const response = await this.#send(this.#isBare ? authBytes : requestFrame(apis.SaslAuthenticate, 1, { authBytes }));
    return /r=[^,]+,s=[^,]+,i=\d+/.exec(fromUtf8(response ?? new Uint8Array(0)))?.[0] ?? '';
  }

  /** Any other API. After a login it could be parked, so it is only ApiVersions for a client that can log in. */
  #otherRequest(): Uint8Array {
    const { round } = this;
    if (this.knowsSecret || round.chance(50)) {
      return requestFrame(apis.ApiVersions, 3, { clientSoftwareName: 'fuzz', clientSoftwareVersion: '1' });
    }
    const handler = round.pick(HANDLERS);
    const version = round.between(servedVersions(handler));
    return requestFrame(
      handler.api,
      version,
      new Vocabulary(round, () => 0).generate(handler.api.request.type, version),
    );
  }

  async #send(frame: Uint8Array): Promise<Uint8Array | undefined> {
    if (!this.#connection.isOpen) return undefined;
    return this.#exchange(this.round.input('login', this.round.chance(15) ? mutateBytes(frame, this.round) : frame));
  }

  /** Time stands while this waits, because tokens are verified on another thread. The parent detects a hang. */
  async #exchange(frame: Uint8Array): Promise<Uint8Array | undefined> {
    const connection = this.#connection;
    connection.link.write([framed(frame)]);
    while (connection.isOpen && connection.responses.length === 0) {
      await nextTick();
      this.fuzzed.clock.advance(0);
    }
    return connection.responses.pop();
  }
}
