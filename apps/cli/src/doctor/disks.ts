import { type Admin, type KafkaClient, KafkaError, supportsExtension } from '@trunkline/kafka-client';
import { asError } from '@trunkline/kernel';
import { type Decoded, DescribeDisks } from '@trunkline/kafka-protocol';
import { listed } from '../cluster/operation.js';
import { formatBytes } from '../core/bytes.js';
import { formatDuration } from '../core/time.js';
import type { Finding } from './findings.js';

type DiskReport = Omit<Decoded<typeof DescribeDisks.response>, 'errorCode'>;

// The thresholds are those of the shipped alert rules.
const FREE_SHARE_MIN = 0.15;
const SLOW_SYNC_MS = 250;
const STALLED_MS = 10_000;
const SPACE_ADVICE = 'enlarge the volume, shorten retention.ms, or delete or move topics';

/** Checks the free space and the sync time of a reachable broker. */
export async function checkDisks(
  client: KafkaClient,
  admin: Admin,
  nodeId: number,
  timeoutMs: number,
): Promise<readonly Finding[]> {
  try {
    if (!(await supportsExtension(client.cluster, DescribeDisks)))
      return diskFindings(nodeId, await readLogDirs(admin, nodeId, timeoutMs));
    const { body } = await client.cluster.request({ kind: 'node', nodeId }, DescribeDisks, {}, { timeoutMs });
    KafkaError.check(body.errorCode, `broker ${nodeId}`);
    return diskFindings(nodeId, body);
  } catch (reason) {
    return [{ level: 'notice', text: `the disks of broker ${nodeId} were not checked: ${asError(reason).message}` }];
  }
}

/** Apache Kafka reports only space. */
async function readLogDirs(admin: Admin, nodeId: number, timeoutMs: number): Promise<DiskReport> {
  const dirs = (await admin.cluster.describeLogDirs([nodeId], { timeoutMs })).value(nodeId);
  const directories = dirs.map(({ path, error, usableBytes, totalBytes = 0, replicas }) => ({
    path,
    isOffline: error !== undefined,
    isFull: usableBytes === 0,
    freeBytes: usableBytes ?? 0,
    totalBytes,
    logBytes: replicas.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0),
  }));
  return { recentSyncMs: 0, pendingMs: 0, directories, keptTails: [] };
}

function diskFindings(nodeId: number, report: DiskReport): readonly Finding[] {
  return [
    ...report.directories.map((one) => spaceFinding(nodeId, one)),
    ...speedFindings(nodeId, report),
    ...keptTailFindings(nodeId, report),
  ];
}

function keptTailFindings(nodeId: number, { keptTails }: DiskReport): readonly Finding[] {
  if (keptTails.length === 0) return [];
  const partitions = listed([...new Set(keptTails.map(({ topic, partition }) => `${topic}/${partition}`))]);
  const text = `broker ${nodeId} has truncated committed records of ${partitions}, because a new leader did not have them`;
  const paths = listed(keptTails.map(({ path }) => path));
  const advice = `read them with "trunkline-broker dump-log", send again what you need, and then delete ${paths}`;
  return [{ level: 'notice', text, advice }];
}

function spaceFinding(nodeId: number, directory: DiskReport['directories'][number]): Finding {
  const { path, isOffline, isFull, freeBytes, totalBytes, logBytes } = directory;
  const name = `${path} on broker ${nodeId}`;
  if (isOffline)
    return { level: 'notice', text: `${name} is offline`, advice: 'replace its disk, and restart the broker' };
  if (totalBytes === 0) return { level: 'notice', text: `${name} does not report its free space` };
  const text = `${name} has ${formatBytes(freeBytes)} of ${formatBytes(totalBytes)} free, and ${formatBytes(logBytes)} of logs`;
  if (isFull) return { level: 'broken', text: `${text}; it rejects producers`, advice: SPACE_ADVICE };
  return freeBytes < FREE_SHARE_MIN * totalBytes
    ? { level: 'notice', text, advice: SPACE_ADVICE }
    : { level: 'fine', text };
}

function speedFindings(nodeId: number, { recentSyncMs, pendingMs }: DiskReport): readonly Finding[] {
  const advice = 'sends wait for the disk; check the volume, and its limits on IOPS and throughput';
  if (pendingMs >= STALLED_MS) {
    const text = `a write or sync of broker ${nodeId} has not returned for ${formatDuration(Math.round(pendingMs))}`;
    return [{ level: 'broken', text, advice }];
  }
  if (recentSyncMs === 0) return [];
  const text = `the latest syncs of broker ${nodeId} took ${recentSyncMs.toFixed(1)} ms on average`;
  return [recentSyncMs > SLOW_SYNC_MS ? { level: 'notice', text, advice } : { level: 'fine', text }];
}
