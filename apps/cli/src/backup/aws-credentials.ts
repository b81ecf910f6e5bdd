import { createRequire } from 'node:module';
import type { S3Credentials, S3Options } from '@trunkline/claims';
import { UsageError } from '../core/errors.js';
import type { Host } from '../core/host.js';

const CHAIN_PACKAGE = '@aws-sdk/credential-provider-node';

interface CredentialChain {
  /** The provider caches credentials, and renews them before they expire. */
  defaultProvider(): () => Promise<S3Credentials>;
}

/** The keys in the environment, or else the AWS SDK's credential chain, which also finds profiles and roles. */
export function awsCredentials(location: string, environment: Host['env']): S3Options['credentials'] {
  const { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey } = environment;
  const sessionToken = environment['AWS_SESSION_TOKEN'];
  if (accessKeyId && secretAccessKey)
    return { accessKeyId, secretAccessKey, ...(sessionToken ? { sessionToken } : {}) };
  const load = createRequire(import.meta.url);
  try {
    load.resolve(CHAIN_PACKAGE);
  } catch {
    throw new UsageError(
      `${location} needs credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, ` +
        `or install ${CHAIN_PACKAGE} to use a role or a profile`,
    );
  }
  return (load(CHAIN_PACKAGE) as CredentialChain).defaultProvider();
}
