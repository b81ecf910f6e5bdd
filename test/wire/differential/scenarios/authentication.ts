import {
  AlterUserScramCredentials,
  CreateDelegationToken,
  DescribeDelegationToken,
  DescribeUserScramCredentials,
  ExpireDelegationToken,
  RenewDelegationToken,
  SaslAuthenticate,
  SaslHandshake,
} from '@trunkline/kafka-protocol';
import { until } from '@trunkline/test-support';
import { type Scenario, everyVersion, scenarios } from '../scenario.js';

const hmac = new Uint8Array(32);
const credential = { mechanism: 1, iterations: 4096, salt: Uint8Array.of(1), saltedPassword: hmac };

/** The APIs of authentication on a PLAINTEXT listener. */
export const AUTHENTICATION: readonly Scenario[] = [
  ...everyVersion('authentication', SaslHandshake, [0, 1], 'is illegal', async (conversation, version) => {
    await conversation.send(await conversation.connect(), 'handshake', SaslHandshake, version, { mechanism: 'PLAIN' });
  }),
  ...everyVersion('authentication', SaslAuthenticate, [0, 2], 'is illegal', async (conversation, version) => {
    await conversation.send(await conversation.connect(), 'login', SaslAuthenticate, version, { authBytes: hmac });
  }),
  ...everyVersion('authentication', CreateDelegationToken, [1, 3], 'is rejected', async (conversation, version) => {
    const request = { renewers: [], maxLifetimeMs: -1n };
    await conversation.send(await conversation.connect(), 'create', CreateDelegationToken, version, request);
  }),
  ...scenarios('authentication', {
    'the other token requests are rejected': async (conversation) => {
      const client = await conversation.connect();
      await conversation.send(client, 'renew', RenewDelegationToken, 2, { hmac, renewPeriodMs: 1n });
      await conversation.send(client, 'expire', ExpireDelegationToken, 2, { hmac, expiryTimePeriodMs: 1n });
      await conversation.send(client, 'describe', DescribeDelegationToken, 3, { owners: null });
    },
    'SCRAM credentials are validated and described per user': async (conversation) => {
      const client = await conversation.connect();
      const name = (base: string): string => conversation.name(base);
      const upsertions = [
        { ...credential, name: name('valid'), mechanism: 2, iterations: 16_384 },
        { ...credential, name: '' },
        { ...credential, name: name('few'), iterations: 4095 },
        { ...credential, name: name('many'), iterations: 16_385 },
        { ...credential, name: name('mechanism'), mechanism: 3 },
        { ...credential, name: name('twice') },
      ];
      const deletions = [name('twice'), name('unknown')].map((user) => ({ name: user, mechanism: 1 }));
      const unordered = ['results'];
      await conversation.send(client, 'alter', AlterUserScramCredentials, 0, { deletions, upsertions }, { unordered });
      const users = ['valid', 'few', 'twice', 'twice'].map((base) => ({ name: name(base) }));
      await until('the broker has the credential', async () => {
        const { results } = await client.send(DescribeUserScramCredentials, 0, { users });
        return results.some(({ errorCode }) => errorCode === 0);
      });
      await conversation.send(client, 'describe', DescribeUserScramCredentials, 0, { users }, { unordered });
    },
  }),
];
