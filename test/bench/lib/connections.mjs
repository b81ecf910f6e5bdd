import { readFileSync, readdirSync, readlinkSync } from 'node:fs';

const ESTABLISHED = '01';

/** The number of TCP connections that a process has to a port, over IPv4. */
export function countConnections(pid, port) {
  const files = new Set(readdirSync(`/proc/${pid}/fd`).map((fd) => targetOf(`/proc/${pid}/fd/${fd}`)));
  const inodes = readFileSync(`/proc/${pid}/net/tcp`, 'utf8')
    .split('\n')
    .map((line) => line.trim().split(/\s+/))
    .filter(([, , remote, state]) => state === ESTABLISHED && Number.parseInt(remote.split(':')[1], 16) === port)
    .map((columns) => columns[9]);
  // The kernel may list a socket twice if its table changes during the read.
  return new Set(inodes.filter((inode) => files.has(`socket:[${inode}]`))).size;
}

function targetOf(link) {
  try {
    return readlinkSync(link);
  } catch (error) {
    if (error.code === 'ENOENT') return undefined; // The process has closed it meanwhile.
    throw error;
  }
}
