import { expect, it } from '@jest/globals';
import { claimCheck } from 'trunkline/claims';
import { S3Server, freePort } from '@trunkline/test-support';
import { attachmentStore } from './attachment-store.js';

it('connects to a bucket with the AWS variables, and names a missing one', async () => {
  const [accessKeyId, secretAccessKey] = ['ada', 'of the lake'];
  const server = new S3Server({ port: await freePort(), bucket: 'payloads', accessKeyId, secretAccessKey });
  await server.start();
  const environment = { AWS_ENDPOINT_URL: server.endpoint, AWS_ACCESS_KEY_ID: accessKeyId };
  const location = 's3://payloads/shop/mails';
  expect(() => attachmentStore(location, environment)).toThrow(
    `EMAIL_ATTACHMENTS=${location}: needs AWS_SECRET_ACCESS_KEY, which is not set`,
  );
  const store = attachmentStore(location, { ...environment, AWS_SECRET_ACCESS_KEY: secretAccessKey });
  const { key } = await claimCheck({ store }).put(new Uint8Array([1, 2, 3]));
  expect([...server.objects.keys()]).toEqual([`shop/mails/${key}`]);
  await server.close();
});
