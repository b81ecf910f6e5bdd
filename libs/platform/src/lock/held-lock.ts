/** A lock that the operating system releases when the process exits, however it exits. */
export interface HeldLock {
  release(): Promise<void>;
}

/** Another process, or another part of this one, holds the lock. */
export class LockHeld extends Error {
  readonly code = 'ELOCKED';
  constructor(path: string) {
    super(`${path} is locked by another process`);
    this.name = 'LockHeld';
  }
}
