import { describe, expect, it } from '@jest/globals';
import { ParkedFetches } from './parked-fetches.js';

describe('parked fetches', () => {
  it('complete oldest first when they watch too many partitions, except the newest', () => {
    const parked = new ParkedFetches(10);
    const stopped: number[] = [];
    const fetches = [4, 3, 2, 6, 50].map((size) => ({ partitionCount: size, stop: () => void stopped.push(size) }));
    for (const fetch of fetches.slice(0, 3)) parked.add(fetch);
    parked.remove(fetches[1]!);
    parked.add(fetches[3]!);
    expect(stopped).toEqual([4]);
    parked.add(fetches[4]!);
    expect(stopped).toEqual([4, 2, 6]);
  });
});
