/** A value that may be unknown. Every formatter shows an unknown value as a dash. */
type Amount = number | null | undefined;

const UNKNOWN = '–';
const integer = new Intl.NumberFormat('en-US', { maximumFractionDigits: 0 });
const compact = new Intl.NumberFormat('en-US', { notation: 'compact', maximumSignificantDigits: 3 });
const short = new Intl.NumberFormat('en-US', { maximumSignificantDigits: 2 });

function formatter(format: (value: number) => string): (value: Amount) => string {
  return (value) => (typeof value === 'number' && Number.isFinite(value) ? format(value) : UNKNOWN);
}

const rounded = (value: number): string => (Math.abs(value) < 10 ? short : integer).format(value);
const pad = (value: number, length = 2): string => String(value).padStart(length, '0');

/** `12,345` */
export const formatCount = formatter((value) => integer.format(value));

/** `0.25`, `12.3K` */
export const formatCompact = formatter((value) => (Math.abs(value) < 1_000 ? rounded(value) : compact.format(value)));

/** Takes events per second: `0.4/s`, `12.3K/s`. */
export const formatRate = formatter((value) => (value > 0 && value < 0.01 ? '<0.01/s' : `${formatCompact(value)}/s`));

/** Takes a fraction: `2.5%`. */
export const formatPercent = formatter((value) => `${rounded(value * 100)}%`);

/** `512 B`, `1.5 MiB` */
export const formatBytes = formatter((bytes) => {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];
  const power = Math.min(units.length - 1, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  return `${rounded(bytes / 1024 ** power)} ${units[power]}`;
});

/** Takes milliseconds: `0.4 ms`, `2.5 s`, `3m 20s`, `2h 5m`, `3d 4h`. */
export const formatDuration = formatter((ms) => {
  if (ms < 999.5) return `${rounded(ms)} ms`;
  const seconds = Math.round(ms / 1_000);
  if (seconds < 60) return `${rounded(ms / 1_000)} s`;
  const pair = (major: number, majorUnit: string, minor: number, minorUnit: string): string =>
    `${Math.floor(major)}${majorUnit}${minor < 1 ? '' : ` ${Math.floor(minor)}${minorUnit}`}`;
  if (seconds < 3_600) return pair(seconds / 60, 'm', seconds % 60, 's');
  if (seconds < 86_400) return pair(seconds / 3_600, 'h', (seconds / 60) % 60, 'm');
  return pair(seconds / 86_400, 'd', (seconds / 3_600) % 24, 'h');
});

/** Takes a timestamp and shows local time: `14:03:07.120`. */
export const formatTime = formatter((ms) => {
  const date = new Date(ms);
  if (Number.isNaN(date.getTime())) return UNKNOWN;
  return `${pad(date.getHours())}:${pad(date.getMinutes())}:${pad(date.getSeconds())}.${pad(date.getMilliseconds(), 3)}`;
});

/** Takes a timestamp and shows local time: `2026-03-01 14:03:07`. */
export const formatDateTime = formatter((ms) => {
  const date = new Date(ms);
  if (Number.isNaN(date.getTime())) return UNKNOWN;
  return `${date.getFullYear()}-${pad(date.getMonth() + 1)}-${pad(date.getDate())} ${formatTime(ms).slice(0, 8)}`;
});

/** Replaces the UTC times in a text from a handler's health with local ones. */
export function withLocalTimes(text: string): string {
  return text.replaceAll(/\b\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z/g, (time) => formatDateTime(Date.parse(time)));
}

/** Takes a timestamp: `just now`, `12 s ago`, `in 3m 20s`. */
export const formatAgo = formatter((ms) => {
  const seconds = Math.trunc((Date.now() - ms) / 1_000);
  if (seconds === 0) return 'just now';
  const distance = formatDuration(Math.abs(seconds) * 1_000);
  return seconds > 0 ? `${distance} ago` : `in ${distance}`;
});

/** `1 job`, `2 jobs` */
export function plural(count: number, singular: string, many = `${singular}s`): string {
  return `${formatCount(count)} ${count === 1 ? singular : many}`;
}
