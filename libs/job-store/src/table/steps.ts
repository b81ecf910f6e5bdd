/** Long work, which yields wherever its host may serve the event loop. */
export type Steps<Result = void> = Generator<void, Result, undefined>;

/** A step visits this many slots or values. */
export const STEP_LENGTH = 8_192;

export function runSteps<Result>(steps: Steps<Result>): Result {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}

/** Calls `visit` with each integer from 0 to `end`, exclusive. */
export function* forEachIndex(end: number, visit: (index: number) => void): Steps {
  for (let from = 0; from < end; from += STEP_LENGTH) {
    if (from > 0) yield;
    const to = Math.min(end, from + STEP_LENGTH);
    for (let index = from; index < to; index++) visit(index);
  }
}

/** A merge sort, because the built-in sort cannot be interrupted. It only checks the parts that are in order. */
export function* sortInSteps(values: Int32Array | Float64Array, compare: (a: number, b: number) => number): Steps {
  if (values.length <= STEP_LENGTH) {
    if (values.some((value, at) => at > 0 && compare(values[at - 1]!, value) > 0)) values.sort(compare);
    return;
  }
  const middle = values.length >>> 1;
  yield* sortInSteps(values.subarray(0, middle), compare);
  yield;
  yield* sortInSteps(values.subarray(middle), compare);
  if (compare(values[middle - 1]!, values[middle]!) <= 0) return;
  const lower = values.slice(0, middle);
  let [left, right] = [0, middle];
  yield* forEachIndex(values.length, (at) => {
    const takesLeft = right === values.length || (left < middle && compare(lower[left]!, values[right]!) <= 0);
    values[at] = takesLeft ? lower[left++]! : values[right++]!;
  });
}
