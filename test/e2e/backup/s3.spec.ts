import { randomBytes } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { describe, expect, it } from '@jest/globals';
import { claimCheck, s3 } from '@trunkline/claims';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { S3Server, freePort } from '@trunkline/test-support';
import { CommandLine } from '../command.js';
import { afterTest, connect, scratch } from './fixture.js';
import { hasSeaweed, startSeaweed } from './seaweed.js';

const credentials = { accessKeyId: 'test-key', secretAccessKey: 'test-secret' };
const KEYS = { AWS_ACCESS_KEY_ID: credentials.accessKeyId, AWS_SECRET_ACCESS_KEY: credentials.secretAccessKey };

async function startBroker(dataDir: string) {
  const address = `127.0.0.1:${await freePort()}`;
  const broker = await EmbeddedBroker.start({ dataDir, listeners: `PLAINTEXT://${address}` });
  afterTest(() => broker.close());
  return { address, ...connect(address) };
}

(hasSeaweed ? describe : describe.skip)(`SeaweedFS${hasSeaweed ? '' : ' (skipped: weed is not on the PATH)'}`, () => {
  it('keeps backups beside other objects, and large payloads', async () => {
    const path = scratch();
    const { endpoint, put } = await startSeaweed(path('s3'), 'backups', credentials);
    const others = ['R&D <1>', 'a+b 100%', ...Array.from({ length: 1_000 }, (_, at) => `a${1_000 + at}`), 'zoë & co'];
    for (const key of others) expect(await put(`/shop/${encodeURIComponent(key)}`)).toBe(true);
    const bucket = (prefix: string) => s3({ endpoint, bucket: 'backups', credentials, prefix });
    expect(await bucket('shop/').list(1_000_000)).toEqual(others);
    expect(await bucket('shop/').list(1, others[0])).toEqual([others[1]]);

    const source = await startBroker(path('data'));
    const cli = new CommandLine(() => ({ ...KEYS, AWS_ENDPOINT_URL_S3: endpoint, TRUNKLINE_BROKERS: source.address }));
    const location = 's3://backups/./shop';
    await source.create('orders');
    for (const value of ['first', 'second']) {
      await source.send('orders', value);
      await cli.values('backup', 'create', location);
    }
    await cli.values('backup', 'prune', location, '--keep', '1', '--yes');
    expect((await cli.values('backup', 'list', location)).flat()).toMatchObject([{ id: 2 }]);
    await cli.values('backup', 'restore', location, '--data-dir', path('restored'));
    expect(await (await startBroker(path('restored'))).values('orders')).toEqual(['first', 'second']);

    const claims = claimCheck({ store: bucket('claims/') });
    const payload = randomBytes(9_000_000);
    const ticket = await claims.put(payload);
    expect(payload.equals(await claims.get(ticket))).toBe(true);
    await bucket('claims/').delete(ticket.key);
    await expect(claims.get(ticket)).rejects.toThrow('[PAYLOAD_LOST]');
  }, 240_000);
});

it("uses the AWS SDK's credential chain unless the environment has keys", async () => {
  const path = scratch();
  const server = new S3Server({ port: await freePort(), bucket: 'backups', ...credentials });
  await server.start();
  afterTest(() => server.close());
  const environment = {
    NODE_PATH: path('modules'),
    AWS_ENDPOINT_URL_S3: server.endpoint,
    AWS_ACCESS_KEY_ID: '',
    AWS_EC2_METADATA_DISABLED: 'true',
  };
  const list = (keys = {}) =>
    new CommandLine(() => ({ ...environment, ...keys })).run(['backup', 'list', 's3://backups']);
  const installStandIn = (body: string) => {
    const folder = path('modules/@aws-sdk/credential-provider-node');
    mkdirSync(folder, { recursive: true });
    writeFileSync(`${folder}/index.js`, `exports.defaultProvider = () => async () => { ${body} };`);
  };
  expect((await list()).stderr).toContain('or install @aws-sdk/credential-provider-node');

  installStandIn(`return ${JSON.stringify({ ...credentials, sessionToken: 'temporary' })};`);
  expect(await list()).toMatchObject({ code: 0 });

  installStandIn("throw new Error('the role has expired');");
  expect(await list()).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('s3://backups: the role has expired'),
  });
  expect(await list(KEYS)).toMatchObject({ code: 0 });
});
