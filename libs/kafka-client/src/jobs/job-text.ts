import { utf8 } from '@trunkline/kernel';
import { KafkaError } from '../error.js';

// Text is checked before it is sent, because a call that cannot be encoded would fail the others in its request.

export function fits(text: string, bytesMax: number): boolean {
  return 3 * text.length <= bytesMax || (text.length <= bytesMax && utf8(text).length <= bytesMax);
}

/** Throws KafkaError MISUSE if the text is longer than `bytesMax` in UTF-8. */
export function requireFit(name: string, text: string, bytesMax: number): void {
  if (!fits(text, bytesMax)) throw new KafkaError('MISUSE', `${name} must have at most ${bytesMax} bytes`);
}

/** Like {@link requireFit}, and returns the text as an optional field. */
export function optionalText(name: string, text: string | undefined, bytesMax: number): string | null {
  if (text !== undefined) requireFit(name, text, bytesMax);
  return text ?? null;
}
