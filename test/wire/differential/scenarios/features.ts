import { type Uuid, ZERO_UUID } from '@trunkline/kernel';
import { AddRaftVoter, ApiVersions, RemoveRaftVoter, UpdateFeatures } from '@trunkline/kafka-protocol';
import type { Conversation } from '../conversation.js';
import { type Scenario, everyVersion, intentionalDifference, scenarios } from '../scenario.js';

const software = { clientSoftwareName: 'differential', clientSoftwareVersion: '1.0' };
const [UPGRADE, SAFE_DOWNGRADE] = [1, 2];
const DIRECTORY = 'BBBBBBBBBBBBBBBBBBBBBA' as Uuid;

const reports =
  (version: number, ...names: string[]) =>
  async (conversation: Conversation): Promise<void> => {
    const response = await (await conversation.connect()).send(ApiVersions, version, software);
    const supported = response.supportedFeatures.filter(({ name }) => names.includes(name));
    const finalized = response.finalizedFeatures.filter(({ name }) => names.includes(name));
    conversation.record('features', { supported, finalized }, { unordered: ['supported', 'finalized'] });
  };

const SAME = ['metadata.version', 'transaction.version', 'group.version', 'share.version'];
const DIFFERENT = {
  'streams.version': 'streams groups are not implemented',
  'kraft.version': 'the voters of a single node cannot be changed, so its level is 0',
  'eligible.leader.replicas.version': 'our broker cannot disable it',
};

export const FEATURES: readonly Scenario[] = [
  ...scenarios('features', { 'in v3': reports(3, ...SAME), 'in v4': reports(4, ...SAME) }),
  ...Object.entries(DIFFERENT).map(([name, reason]) =>
    intentionalDifference({ name: `features: ${name}`, run: reports(4, name) }, reason),
  ),
  ...everyVersion('features', UpdateFeatures, [1, 2], 'validates', async (conversation, version) => {
    const client = await conversation.connect();
    for (const [feature, maxVersionLevel, upgradeType] of [
      ['transaction.version', 3, UPGRADE],
      ['transaction.version', 1, UPGRADE],
      ['transaction.version', -1, SAFE_DOWNGRADE],
      ['no.such.version', 1, UPGRADE],
      ['transaction.version', 2, UPGRADE],
      ['transaction.version', 1, SAFE_DOWNGRADE],
      ['group.version', 0, SAFE_DOWNGRADE],
    ] as const) {
      const request = { featureUpdates: [{ feature, maxVersionLevel, upgradeType }], validateOnly: true };
      const { errorCode, results } = await client.send(UpdateFeatures, version, request);
      const codes = results.map((result) => [result.feature, result.errorCode]);
      conversation.record(`${feature} ${maxVersionLevel} ${upgradeType}`, { errorCode, codes });
    }
  }),
  ...scenarios('features', {
    'an upgrade to release 4.3': async (conversation) => {
      const levels = { 'metadata.version': 30, 'transaction.version': 2, 'share.version': 1, 'streams.version': 1 };
      const featureUpdates = Object.entries(levels).map(([feature, maxVersionLevel]) => {
        return { feature, maxVersionLevel, upgradeType: UPGRADE };
      });
      const client = await conversation.connect();
      const { errorCode } = await client.send(UpdateFeatures, 2, { featureUpdates, validateOnly: true });
      conversation.record('upgrade', { errorCode });
    },
  }),
  ...scenarios('voters', {
    'a single node rejects changes': async (conversation) => {
      const client = await conversation.connect();
      const voter = { clusterId: null, voterId: 1, voterDirectoryId: DIRECTORY };
      const listeners = [{ name: 'CONTROLLER', host: '127.0.0.1', port: conversation.port }];
      for (const [label, fields] of Object.entries({
        'the only voter’s id': {},
        'another cluster': { clusterId: 'other' },
        'no directory': { voterDirectoryId: ZERO_UUID },
        'a negative id': { voterId: -1 },
      })) {
        await conversation.send(client, label, AddRaftVoter, 1, { ...voter, timeoutMs: 1_000, listeners, ...fields });
        await conversation.send(client, label, RemoveRaftVoter, 0, { ...voter, ...fields });
      }
      await conversation.send(client, 'no listener', AddRaftVoter, 0, { ...voter, timeoutMs: 1_000, listeners: [] });
      await conversation.send(client, 'not a voter', RemoveRaftVoter, 0, { ...voter, voterId: 2 });
    },
  }),
];
