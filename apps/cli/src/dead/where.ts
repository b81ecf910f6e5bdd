import type { DeadLetter } from '@trunkline/bus';
import { textOf } from '../core/payload.js';
import { parseDuration } from '../core/time.js';

/** The notation of `--where`, for help texts and error messages. */
export const WHERE_HELP = 'code=HANDLER_FAILED, key=ada, older=1h or newer=1h; repeat it to combine conditions';

export type Condition =
  | { readonly kind: 'code' | 'key'; readonly text: string }
  | { readonly kind: 'older' | 'newer'; readonly ageMs: number };

export function parseCondition(text: string): Condition | undefined {
  const [, kind, value] = /^(code|key|older|newer)=(.+)$/s.exec(text) ?? [];
  if (value === undefined) return undefined;
  if (kind === 'code' || kind === 'key') return { kind, text: value };
  const ageMs = parseDuration(value);
  return ageMs === undefined ? undefined : { kind: kind as 'older' | 'newer', ageMs };
}

/** Whether a dead letter satisfies all conditions. */
export function satisfies(letter: DeadLetter, conditions: readonly Condition[], nowMs: number): boolean {
  return conditions.every((condition) => {
    switch (condition.kind) {
      case 'code':
        return letter.error.code === condition.text;
      case 'key':
        return letter.key !== null && textOf(letter.key) === condition.text;
      case 'older':
        return nowMs - letter.diedAtMs > condition.ageMs;
      case 'newer':
        return nowMs - letter.diedAtMs <= condition.ageMs;
    }
  });
}
