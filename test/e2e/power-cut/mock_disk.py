"""A disk in memory with a volatile write cache, served through FUSE as the file `image`.

Usage: mock_disk.py MOUNT_POINT SIZE_BYTES SEED

It reads commands from stdin, and responds to each with a line:

  cut                    The power fails during the next flush, or after a second. From then on, flushes hang.
  release                Hung flushes return without an effect, so that killed processes can exit.
  restore BYTES PERCENT  The power returns. Each piece of BYTES that was in the cache survives with that probability.
"""

import errno
import mmap
import os
import random
import stat
import sys
import threading

from fusepy import FUSE, FuseOSError, Operations


class MockDisk(Operations):
    def __init__(self, size, seed):
        self.size = size
        self.random = random.Random(seed)
        self.visible = mmap.mmap(-1, size)
        self.durable = mmap.mmap(-1, size)
        # The writes since the last flush, as pairs of offset and data.
        self.cache = []
        # The number of those that came before the cut. None while the power is on.
        self.cached_at_cut = None
        self.cuts_at_flush = False
        self.is_released = False
        self.changed = threading.Condition()

    def getattr(self, path, fh=None):
        if path == "/":
            return {"st_mode": stat.S_IFDIR | 0o700, "st_nlink": 2}
        if path == "/image":
            return {"st_mode": stat.S_IFREG | 0o600, "st_nlink": 1, "st_size": self.size}
        raise FuseOSError(errno.ENOENT)

    def read(self, path, size, offset, fh):
        return self.visible[offset : offset + size]

    def write(self, path, data, offset, fh):
        with self.changed:
            self.visible[offset : offset + len(data)] = data
            self.cache.append((offset, data))
        return len(data)

    def fsync(self, path, datasync, fh):
        with self.changed:
            if self.cuts_at_flush:
                self.lose_power()
            if self.cached_at_cut is not None:
                self.changed.wait_for(lambda: self.is_released)
                return 0
            for offset, data in self.cache:
                self.durable[offset : offset + len(data)] = data
            self.cache.clear()
        return 0

    def lose_power(self):
        self.cuts_at_flush = False
        self.is_released = False
        self.cached_at_cut = len(self.cache)
        self.changed.notify_all()

    def cut(self):
        self.cuts_at_flush = True
        if not self.changed.wait_for(lambda: self.cached_at_cut is not None, timeout=1):
            self.lose_power()

    def release_flushes(self):
        self.is_released = True
        self.changed.notify_all()

    def restore(self, piece_bytes, percent):
        for offset, data in self.cache[: self.cached_at_cut]:
            for start in range(0, len(data), piece_bytes):
                piece = data[start : start + piece_bytes]
                if self.random.randrange(100) < percent:
                    self.durable[offset + start : offset + start + len(piece)] = piece
        for offset, data in self.cache:
            self.visible[offset : offset + len(data)] = self.durable[offset : offset + len(data)]
        self.cache.clear()
        self.cached_at_cut = None


def serve_commands(disk):
    commands = {"cut": disk.cut, "release": disk.release_flushes, "restore": disk.restore}
    try:
        for line in sys.stdin:
            name, *numbers = line.split()
            with disk.changed:
                commands[name](*map(int, numbers))
            print("done", flush=True)
    finally:
        # The test has ended, or was killed.
        os._exit(0)


if __name__ == "__main__":
    mock = MockDisk(int(sys.argv[2]), int(sys.argv[3]))
    threading.Thread(target=serve_commands, args=(mock,), daemon=True).start()
    FUSE(mock, sys.argv[1], foreground=True, direct_io=True, big_writes=True)
