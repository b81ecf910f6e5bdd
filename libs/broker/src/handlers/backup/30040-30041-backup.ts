import { ApiError, ZERO_UUID } from '@trunkline/kernel';
import { BACKUP_CUT_STEPS, BackupCut, BackupRead } from '@trunkline/kafka-protocol';
import type { BackupSessions } from '../../backup/backup-sessions.js';
import { handler } from '../../server/handler.js';
import { errorFields } from '../../core/error-fields.js';

interface Dependencies {
  readonly backups: BackupSessions;
}

const NO_BYTES = new Uint8Array(0);
const NO_CUT = {
  backupSessionId: ZERO_UUID,
  clusterId: '',
  nodeId: -1,
  timestampMs: -1,
  metadataEndOffset: -1,
  metadata: NO_BYTES,
  logs: [],
  brokerIds: [],
};

/** BackupCut (30040), Trunkline's extension. The session ends with the connection that opened it. */
export const backupCut = handler<typeof BackupCut, Dependencies>({
  api: BackupCut,
  async handle({ backupSessionId, step }, { backups }, { closed }) {
    const success = { ...errorFields(undefined), ...NO_CUT };
    switch (step) {
      case BACKUP_CUT_STEPS.single:
        return { ...success, ...(await backups.cut(backupSessionId, closed)) };
      case BACKUP_CUT_STEPS.open:
        return { ...success, ...(await backups.open(backupSessionId, closed)) };
      case BACKUP_CUT_STEPS.hold:
        return { ...success, ...(await backups.hold(backupSessionId)) };
      case BACKUP_CUT_STEPS.release:
        return { ...success, ...(await backups.release(backupSessionId)) };
      default:
        throw new ApiError('INVALID_REQUEST', `a cut has no step ${step}`);
    }
  },
  failed: (_request, error) => ({ ...errorFields(error), ...NO_CUT }),
});

/** BackupRead (30041), Trunkline's extension. */
export const backupRead = handler<typeof BackupRead, Dependencies>({
  api: BackupRead,
  handle: async (request, { backups }) => ({ ...errorFields(undefined), batches: await backups.read(request) }),
  failed: (_request, error) => ({ ...errorFields(error), batches: NO_BYTES }),
});
