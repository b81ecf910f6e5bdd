import { type PayloadStore, folder, s3 } from '@trunkline/claims';
import type { BackupStore } from '@trunkline/engine-embedded';
import { asError } from '@trunkline/kernel';
import { CliError, UsageError } from '../core/errors.js';
import type { Host } from '../core/host.js';
import { awsCredentials } from './aws-credentials.js';

/** Allows four chunks of 8 MiB at a time over a slow link. */
const S3_TIMEOUT_MS = 120_000;

/** Opens a folder or `s3://BUCKET/PREFIX`. Its errors name the location. */
export function openLocation(location: string, environment: Host['env']): BackupStore {
  const store = storeOf(location, environment);
  const explain = (reason: unknown): never => {
    const error = asError(reason);
    const explained = new CliError(`cannot use ${location}: ${error.message}`, { cause: error });
    throw Object.assign(explained, { code: Reflect.get(error, 'code') as unknown });
  };
  return {
    put: (...args) => store.put(...args).catch(explain),
    get: (...args) => store.get(...args).catch(explain),
    delete: (...args) => store.delete(...args).catch(explain),
    list: (...args) => store.list(...args).catch(explain),
  };
}

function storeOf(location: string, environment: Host['env']): PayloadStore {
  if (location !== '' && !/^[a-z][\w+.-]*:\/\//i.test(location)) return folder(location);
  const [, bucket, path] = /^s3:\/\/([^/]+)\/*(.*?)\/*$/.exec(location) ?? [];
  if (bucket === undefined)
    throw new UsageError(`the location must be a folder or s3://BUCKET/PREFIX, got "${location}"`);
  const region = environment['AWS_REGION'] || environment['AWS_DEFAULT_REGION'] || 'us-east-1';
  const endpoint = environment['AWS_ENDPOINT_URL_S3'] || environment['AWS_ENDPOINT_URL'];
  return s3({
    endpoint: endpoint || `https://s3.${region}.amazonaws.com`,
    bucket,
    region,
    prefix: path ? `${path}/` : '',
    credentials: awsCredentials(location, environment),
    timeoutMs: S3_TIMEOUT_MS,
  });
}
