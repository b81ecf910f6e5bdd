import type { Problem } from './api-types.js';

/** `1 job`, `1,200 jobs` */
export function counted(count: number, noun: string): string {
  return `${Math.round(count).toLocaleString('en-US')} ${noun}${count === 1 ? '' : 's'}`;
}

/** `45 seconds`, `12 minutes`, `3 hours` */
export function duration(ms: number): string {
  const seconds = Math.max(1, Math.floor(ms / 1_000));
  if (seconds < 120) return counted(seconds, 'second');
  if (seconds < 2 * 3_600) return counted(Math.floor(seconds / 60), 'minute');
  return seconds < 2 * 86_400
    ? counted(Math.floor(seconds / 3_600), 'hour')
    : counted(Math.floor(seconds / 86_400), 'day');
}

/** `a, b, c and 7 more` */
export function someOf(names: readonly string[]): string {
  return names.slice(0, 3).join(', ') + (names.length > 3 ? ` and ${names.length - 3} more` : '');
}

/** A link to a screen of the console. */
export function href(screen: string, filters: Readonly<Record<string, string>>): string {
  return `${screen}?${new URLSearchParams(filters).toString()}`;
}

export function openGroup(group: string): Problem['action'] {
  return { label: 'Open the group', href: href('/cluster', { tab: 'groups', group }) };
}
