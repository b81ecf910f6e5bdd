const UNITS_MS = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 } as const;

/** Parses `500ms`, `30s`, `5m`, `2h` or `7d` into milliseconds. Returns undefined for anything else. */
export function parseDuration(text: string): number | undefined {
  const [, number, unit] = /^(\d{1,12}(?:\.\d{1,3})?)(ms|s|m|h|d)$/.exec(text.trim()) ?? [];
  if (number === undefined) return undefined;
  const durationMs = Math.round(Number(number) * UNITS_MS[unit as keyof typeof UNITS_MS]);
  return Number.isSafeInteger(durationMs) ? durationMs : undefined;
}

/** Formats a duration with its two largest non-zero units: `2d 3h`, `45s`, `120ms`. */
export function formatDuration(durationMs: number): string {
  if (durationMs < UNITS_MS.s) return `${Math.max(0, Math.round(durationMs))}ms`;
  const parts: string[] = [];
  let remainingMs = Math.round(durationMs / UNITS_MS.s) * UNITS_MS.s;
  for (const unit of ['d', 'h', 'm', 's'] as const) {
    const count = Math.floor(remainingMs / UNITS_MS[unit]);
    remainingMs -= count * UNITS_MS[unit];
    if (count > 0) parts.push(`${count}${unit}`);
  }
  return parts.slice(0, 2).join(' ');
}

/** A position in a topic: its start, its end, an offset, or a Unix timestamp in milliseconds. */
export type Position = 'earliest' | 'latest' | { readonly offset: number } | { readonly timestampMs: number };

/** The notation of a {@link Position}, for help texts and error messages. */
export const POSITION_HELP = 'earliest, latest, an offset (42), an age (15m) or a time (2026-01-31T12:00:00Z)';

export function parsePosition(text: string, nowMs: number): Position | undefined {
  if (text === 'earliest' || text === 'latest') return text;
  if (/^\d{1,15}$/.test(text)) return { offset: Number(text) };
  const agoMs = parseDuration(text);
  if (agoMs !== undefined) return { timestampMs: Math.max(0, nowMs - agoMs) };
  if (!/^\d{4}-\d{2}-\d{2}/.test(text)) return undefined;
  const timestampMs = Date.parse(text);
  return Number.isFinite(timestampMs) && timestampMs >= 0 ? { timestampMs } : undefined;
}

/** Formats a timestamp as ISO 8601 in UTC. A value outside the range of `Date` is printed as a number. */
export function formatTime(timestampMs: number): string {
  return Math.abs(timestampMs) <= 8.64e15 ? new Date(timestampMs).toISOString() : String(timestampMs);
}
