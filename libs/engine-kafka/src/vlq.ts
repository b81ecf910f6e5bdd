const DIGITS = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_';
const BASE = 32;

/** Encodes non-negative integers as base64 VLQ: five bits per character, lowest first, plus a continuation bit. */
export function encodeNumbers(...numbers: readonly number[]): string {
  let text = '';
  for (let rest of numbers) {
    for (; rest >= BASE; rest = Math.floor(rest / BASE)) text += DIGITS[BASE + (rest % BASE)];
    text += DIGITS[rest];
  }
  return text;
}

/** Returns undefined if the last number is incomplete. */
export function decodeNumbers(text: string): readonly number[] | undefined {
  const numbers: number[] = [];
  let [number, unit] = [0, 1];
  for (const digit of text) {
    const value = DIGITS.indexOf(digit);
    number += (value % BASE) * unit;
    unit *= BASE;
    if (value >= BASE) continue;
    numbers.push(number);
    [number, unit] = [0, 1];
  }
  return unit === 1 ? numbers : undefined;
}
