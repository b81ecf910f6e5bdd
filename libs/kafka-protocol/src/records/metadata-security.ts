// Records of the metadata log: ACLs and SCRAM credentials.
// On disk: unsigned varints 1, key, version, then the body.
import { recordMessage } from '../api.js';
import { bytes, int32, int8, string, struct, uuid } from '../schema.js';

/** An ACL. */
export const AccessControlEntryRecord = recordMessage({
  key: 18,
  name: 'AccessControlEntryRecord',
  versions: [0, 0],
  flexibleFrom: 0,
  type: struct({
    id: uuid,
    resourceType: int8,
    resourceName: string,
    patternType: int8,
    principal: string,
    host: string,
    operation: int8,
    permissionType: int8,
  }),
});

/** Removes an ACL. */
export const RemoveAccessControlEntryRecord = recordMessage({
  key: 19,
  name: 'RemoveAccessControlEntryRecord',
  versions: [0, 0],
  flexibleFrom: 0,
  type: struct({
    id: uuid,
  }),
});

/** A user’s SCRAM credential. */
export const UserScramCredentialRecord = recordMessage({
  key: 11,
  name: 'UserScramCredentialRecord',
  versions: [0, 0],
  flexibleFrom: 0,
  type: struct({
    name: string,
    mechanism: int8,
    salt: bytes,
    storedKey: bytes,
    serverKey: bytes,
    iterations: int32,
  }),
});

/** Removes a user's SCRAM credential. */
export const RemoveUserScramCredentialRecord = recordMessage({
  key: 22,
  name: 'RemoveUserScramCredentialRecord',
  versions: [0, 0],
  flexibleFrom: 0,
  type: struct({
    name: string,
    mechanism: int8,
  }),
});
