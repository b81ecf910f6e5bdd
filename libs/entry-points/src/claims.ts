export {
  claimCheck,
  type ClaimOptions,
  folder,
  type PayloadStore,
  s3,
  type S3Credentials,
  type S3Options,
  StoredClaims,
} from '@trunkline/claims';
