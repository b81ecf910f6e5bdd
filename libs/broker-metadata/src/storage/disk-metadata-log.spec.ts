import { beforeEach, describe, expect, it } from '@jest/globals';
import { DIR, FIRST_LOG, LogFixture, create, register, topicNames } from '../../test/log-fixture.js';
import type { MetadataManager } from '../metadata-manager.js';

describe('DiskMetadataLog', () => {
  let fixture: LogFixture;
  let manager: MetadataManager;

  const begin = async (bytesBetweenSnapshots?: number): Promise<void> => {
    fixture = new LogFixture({ seed: 1 }, bytesBetweenSnapshots);
    manager = await fixture.open();
    await register(manager, fixture.random);
    await create(manager, 'a');
    await create(manager, 'b');
  };
  const sizeOf = (path: string): number => fixture.disk.peek(path).byteLength;
  const cut = async (path: string, size: number): Promise<void> => {
    const file = await fixture.disk.open(path);
    await file.truncate(size);
    await file.sync();
  };
  const overwrite = async (path: string, at: number, bytes: Uint8Array): Promise<void> => {
    const file = await fixture.disk.open(path);
    await file.write(at, [bytes]);
    await file.sync();
  };

  beforeEach(() => begin());

  it('recovers everything after a kill, without a warning', async () => {
    fixture.disk.kill();
    expect(topicNames(await fixture.open())).toEqual(['a', 'b']);
    expect(fixture.warnings).toEqual([]);
  });

  it('rewrites a batch whose sync failed, so that a later power loss cannot drop it', async () => {
    fixture = new LogFixture({ seed: 1, odds: { keptPercent: 0 } });
    manager = await fixture.open();
    await register(manager, fixture.random);
    await create(manager, 'a');
    fixture.disk.fail('sync', /\.log$/, 'EIO');
    await expect(create(manager, 'b')).rejects.toMatchObject({ code: 'KAFKA_STORAGE_ERROR' });
    fixture.disk.kill();
    expect(topicNames(await fixture.open())).toEqual(['a', 'b']);
    fixture.disk.crash();
    expect(topicNames(await fixture.open())).toEqual(['a', 'b']);
  });

  it('truncates a write that a crash interrupted', async () => {
    const intactSize = sizeOf(FIRST_LOG);
    await create(manager, 'c');
    fixture.disk.kill();
    await cut(FIRST_LOG, sizeOf(FIRST_LOG) - 7);
    const again = await fixture.open();
    expect(topicNames(again)).toEqual(['a', 'b']);
    expect(sizeOf(FIRST_LOG)).toBe(intactSize);
    expect(fixture.warnings).toHaveLength(1);
    await create(again, 'd');
    fixture.disk.kill();
    expect(topicNames(await fixture.open())).toEqual(['a', 'b', 'd']);
  });

  it('truncates a write with a sector that never reached the disk', async () => {
    const intactSize = sizeOf(FIRST_LOG);
    await create(manager, 'c', 200);
    fixture.disk.kill();
    await overwrite(FIRST_LOG, (Math.ceil(intactSize / 512) + 1) * 512, new Uint8Array(512));
    expect(topicNames(await fixture.open())).toEqual(['a', 'b']);
  });

  it('rejects a log that is damaged before its end', async () => {
    fixture.disk.kill();
    fixture.disk.flip(FIRST_LOG, 70, 1);
    await expect(fixture.open()).rejects.toThrow(
      /00000000000000000000\.log is damaged: at byte 0: a valid batch .* follows/,
    );
  });

  it('verifies every checksum even after a clean shutdown', async () => {
    await manager.close();
    fixture.disk.flip(FIRST_LOG, 70, 1);
    await expect(fixture.open()).rejects.toThrow(/is damaged: at byte 0: a valid batch .* follows/);
  });

  it('rejects a last batch that is complete but corrupt', async () => {
    fixture.disk.kill();
    fixture.disk.flip(FIRST_LOG, sizeOf(FIRST_LOG) - 3, 1);
    await expect(fixture.open()).rejects.toThrow('the batch is complete, but its checksum does not match');
    expect(topicNames(manager)).toEqual(['a', 'b']);
  });

  it('rejects a log that was truncated after a clean shutdown, on every attempt', async () => {
    await manager.close();
    await cut(FIRST_LOG, sizeOf(FIRST_LOG) - 7);
    await expect(fixture.open()).rejects.toThrow('it was shut down cleanly at offset');
    await expect(fixture.open()).rejects.toThrow('it was shut down cleanly at offset');
  });

  it('removes the clean shutdown marker when it opens', async () => {
    await manager.close();
    const again = await fixture.open();
    await create(again, 'c');
    fixture.disk.kill();
    await cut(FIRST_LOG, sizeOf(FIRST_LOG) - 7);
    expect(topicNames(await fixture.open())).toEqual(['a', 'b']);
  });

  it('rejects a batch with an unexpected offset', async () => {
    const [first, second] = [sizeOf(FIRST_LOG), await create(manager, 'c').then(() => sizeOf(FIRST_LOG))];
    await overwrite(FIRST_LOG, second, fixture.disk.peek(FIRST_LOG).slice(first, second));
    fixture.disk.kill();
    await expect(fixture.open()).rejects.toThrow(/found offset \d+, expected \d+/);
  });

  it('writes a snapshot, starts a new file and removes the older ones', async () => {
    await begin(300);
    await create(manager, 'c');
    const names = await fixture.disk.list(DIR);
    expect(names.filter((name) => name.endsWith('.checkpoint'))).toHaveLength(1);
    expect(names.filter((name) => name.endsWith('.log'))).toHaveLength(1);
    expect(names).not.toContain('00000000000000000000.log');
    fixture.disk.kill();
    const again = await fixture.open();
    expect(topicNames(again)).toEqual(['a', 'b', 'c']);
    await create(again, 'd');
    await again.close();
    expect(topicNames(await fixture.open())).toEqual(['a', 'b', 'c', 'd']);
  });

  it('removes snapshots that were never finished', async () => {
    await overwrite(`${DIR}/00000000000000000009-0000000000.checkpoint.tmp`, 0, Uint8Array.of(1, 2, 3));
    fixture.disk.kill();
    expect(topicNames(await fixture.open())).toEqual(['a', 'b']);
    expect(await fixture.disk.list(DIR)).toEqual(['00000000000000000000.log']);
  });

  it('refuses to start from a damaged snapshot', async () => {
    await begin(300);
    fixture.disk.kill();
    const snapshot = (await fixture.disk.list(DIR)).find((name) => name.endsWith('.checkpoint')) ?? '';
    fixture.disk.flip(`${DIR}/${snapshot}`, 200, 3);
    await expect(fixture.open()).rejects.toThrow(/\.checkpoint is damaged: the checksum at byte \d+ does not match/);
    fixture.disk.flip(`${DIR}/${snapshot}`, 200, 3);
    await cut(`${DIR}/${snapshot}`, sizeOf(`${DIR}/${snapshot}`) - 1);
    await expect(fixture.open()).rejects.toThrow('without its footer');
  });

  it('refuses to start if the log after a snapshot is missing', async () => {
    await begin(300);
    fixture.disk.kill();
    const log = (await fixture.disk.list(DIR)).find((name) => name.endsWith('.log')) ?? '';
    await fixture.disk.remove(`${DIR}/${log}`);
    await expect(fixture.open()).rejects.toThrow(/the log from offset \d+ is missing \(there is none\)/);
  });

  it('rejects changes after a failed sync, and has every acknowledged change after a restart', async () => {
    fixture.disk.fail('sync', /\.log$/, 'EIO');
    await expect(create(manager, 'c')).rejects.toThrow('accepts no writes until the broker is restarted');
    await expect(create(manager, 'd')).rejects.toThrow('KAFKA_STORAGE_ERROR');
    expect(topicNames(manager)).toEqual(['a', 'b']);
    await manager.close();
    fixture.disk.crash();
    expect(topicNames(await fixture.open())).toEqual(['a', 'b']);
  });

  it('reports a full disk, and keeps the metadata readable', async () => {
    fixture.disk.capacityBytes = sizeOf(FIRST_LOG) + 20;
    const failed: string[] = [];
    manager.onFailed = ({ message }) => void failed.push(message);
    await expect(create(manager, 'c')).rejects.toThrow('ENOSPC');
    expect(failed).toHaveLength(1);
    expect(topicNames(manager)).toEqual(['a', 'b']);
    fixture.disk.kill();
    fixture.disk.capacityBytes = 1 << 20;
    expect(topicNames(await fixture.open())).toEqual(['a', 'b']);
  });
});
