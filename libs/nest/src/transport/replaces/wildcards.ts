import { Transport } from '@nestjs/microservices';
import { misuse } from '../../errors.js';
import { hashedTopicsOf } from '../topic-name.js';
import type { ReplacedTransport } from './replaced-transport.js';

/** A handler's pattern that stands for several. */
export interface Wildcard {
  /** Matches the patterns that it stands for. */
  readonly patterns: RegExp;
  /** Matches their topics, and possibly others, because a topic's name may only abbreviate its pattern. */
  readonly topics: RegExp;
}

/** Reads a route in the syntax of the replaced transport. Returns undefined if it has no wildcard. Throws `MISUSE`. */
export function wildcardOf(route: string, replaces: ReplacedTransport): Wildcard | undefined {
  if (replaces === Transport.TCP || route.startsWith('{')) return undefined;
  const source = replaces === Transport.REDIS ? globSource(route) : segmentsSource(route);
  if (source === escaped(route)) return undefined;
  const prefix = route.slice(0, route.search(/\.?[*>#?[]/));
  return {
    patterns: new RegExp(`^${source}$`, 's'),
    topics: new RegExp(`^(?:${source}|${hashedTopicsOf(prefix)})$`),
  };
}

/** `*` is one segment, `>` is one or more at the end, and `#` is any number. */
function segmentsSource(route: string): string {
  const segments = route.split('.').filter((segment, at, all) => segment !== '#' || all[at - 1] !== '#');
  if (segments.slice(0, -1).includes('>')) throw misuse(`the pattern "${route}" may have > only as its last segment`);
  const sources = segments.map((segment, at) => {
    if (segment === '#') return at > 0 ? '(?:\\..*)?' : segments.length > 1 ? '(?:.*\\.)?' : '.*';
    const dot = at === 0 || (at === 1 && segments[0] === '#') ? '' : '\\.';
    return dot + (segment === '*' ? '[^.]+' : segment === '>' ? '.+' : escaped(segment));
  });
  return sources.join('');
}

/** Redis's `*`, `?` and `[a-c]`. */
function globSource(route: string): string {
  return route.replace(/\[\^?[\w-]+\]|\*+|./gs, (token) => {
    if (token.startsWith('*')) return '.*';
    if (token === '?') return '.';
    return token.length > 1 ? token : escaped(token);
  });
}

function escaped(text: string): string {
  return text.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&');
}
