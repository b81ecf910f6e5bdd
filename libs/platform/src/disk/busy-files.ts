import { systemCode } from '@trunkline/kernel';

/** A Windows drive that is mounted in a container or in WSL can be busy too, so these apply on every platform. */
const BUSY_CODES: ReadonlySet<unknown> = new Set(['EPERM', 'EBUSY']);
const BACKOFFS_MS = [10, 20, 50, 100, 200, 500, 1_000, 1_000, 1_000, 1_000];

/**
 * Repeats a rename or a removal for up to about 5 s. Windows rejects both while another program, such as a virus
 * scanner or an indexer, has the file open.
 *
 * @param isOpenHere Whether the caller has the file open itself, so that waiting cannot help.
 */
export async function retryWhileBusy(change: () => Promise<void>, isOpenHere = (): boolean => false): Promise<void> {
  for (const backoffMs of BACKOFFS_MS) {
    try {
      return await change();
    } catch (error) {
      if (!BUSY_CODES.has(systemCode(error)) || isOpenHere()) throw error;
    }
    await new Promise((resolve) => setTimeout(resolve, backoffMs));
  }
  await change();
}
