/** A seeded generator of integers in [0, limit). */
export type RandomInt = (limit: number) => number;

export function seededRandom(seed: number): RandomInt {
  let state = seed >>> 0;
  return (limit) => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return Math.floor((state / 2 ** 32) * limit);
  };
}
