// The examples of docs/large-payloads.md.
import { type BusEngine, TrunklineModule } from 'trunkline';
import { type S3Credentials, claimCheck, s3 } from 'trunkline/claims';

export function withS3(engine: BusEngine, credentials: S3Credentials) {
  const claims = claimCheck({
    store: s3({ endpoint: 'https://s3.example.com', region: 'eu-central-1', bucket: 'production', credentials }),
  });
  return TrunklineModule.forRoot({ service: 'scans', engine, claims });
}
