import { type Address, ApiError, type NodeId, systemCode } from '@trunkline/kernel';

/** A broker cannot start. The message tells the operator why and what to do. Nothing is left open. */
export class StartFault extends Error {
  constructor(text: string, options?: ErrorOptions) {
    super(text, options);
    this.name = 'StartFault';
  }
}

const DIRECTORY_ERRORS: Readonly<Record<string, string>> = {
  ELOCKED: 'it is locked by another process; stop that process, or choose another directory with --data-dir (log.dirs)',
  EROFS: 'it is on a read-only volume; choose another directory with --data-dir (log.dirs)',
  ENOSPC: 'its volume is full; free some space, or choose another directory with --data-dir (log.dirs)',
  EDQUOT: 'its disk quota is exceeded; free some space, or choose another directory with --data-dir (log.dirs)',
  ENOTDIR: 'the path is not a directory; choose another directory with --data-dir (log.dirs)',
  EEXIST: 'the path is not a directory; choose another directory with --data-dir (log.dirs)',
  EIO: 'its disk reports errors; check the system log, and do not write to the disk until the cause is known',
  EMFILE: 'too many files are open; raise the open file limit (ulimit -n)',
  ENFILE: 'too many files are open in the system; raise its limit (fs.file-max)',
};

/** Explains why a data directory could not be opened. */
export function directoryError(dir: string, reason: unknown): StartFault {
  const response = permissionError(dir, reason) ?? DIRECTORY_ERRORS[systemCode(reason) ?? ''];
  if (response !== undefined)
    return new StartFault(`the data directory ${dir} cannot be used: ${response}`, { cause: reason });
  const why = reason instanceof ApiError ? reason.detail : String(reason);
  return new StartFault(`the data directory ${dir} cannot be used: ${why}`, { cause: reason });
}

function permissionError(dir: string, reason: unknown): string | undefined {
  if (!['EACCES', 'EPERM'].includes(systemCode(reason) ?? '')) return undefined;
  const { path = dir } = reason as { readonly path?: string };
  const advice =
    "give the broker's user the directory and all its files, or choose another directory with --data-dir (log.dirs)";
  return `permission denied for ${path}; ${advice}`;
}

/** The node's directory belongs to cluster `own`, but the configured voters belong to another cluster. */
export function clusterMismatchError(nodeId: NodeId, own: string): StartFault {
  const why = `its data directory belongs to cluster ${own}, but the voters belong to another cluster`;
  return new StartFault(
    `the cluster rejected node ${nodeId}: ${why}; use another directory, or correct controller.quorum.voters`,
  );
}

/** Explains why a listener could not be bound. */
export function listenerError(name: string, address: Address, reason: unknown): StartFault {
  const where = 'path' in address ? address.path : `${address.host}:${address.port}`;
  const choose = `choose another with --listeners ${name}://host:port (listeners; port 0 picks a free port)`;
  switch (systemCode(reason)) {
    case 'EADDRINUSE':
      return new StartFault(`cannot listen on ${where}: the port is in use by another process; ${choose}`, {
        cause: reason,
      });
    case 'EACCES':
      return new StartFault(`cannot listen on ${where}: permission denied; ${choose}`, { cause: reason });
    case 'EADDRNOTAVAIL':
      return new StartFault(`cannot listen on ${where}: this machine has no such address; ${choose}`, {
        cause: reason,
      });
    case 'ENOTFOUND':
    case 'EAI_AGAIN':
      return new StartFault(`cannot listen on ${where}: the host name cannot be resolved; ${choose}`, {
        cause: reason,
      });
    default:
      return new StartFault(`cannot listen on ${where}: ${String(reason)}; ${choose}`, { cause: reason });
  }
}
