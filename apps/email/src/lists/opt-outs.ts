import { columnKey } from './placeholders.js';

const NO = /^(no?|f|false|0+|off|☐|nein|falsch|non|faux|falso|n[ãa]o|nee|nej|nie)$/;
const EMPTY = /^(|null|none|na[nt]?|never)$/;
const OPTED_OUT =
  /^(unsub|no[nt]subscribed|neversubscribed|opt(ed)?out|donot(e?mail|contact|allow|send)|cleaned|bounced|hardbounce|complained|suppressed|bl[ao]cklisted|abgemeldet|d[ée]sabonn|d[ée]sinscri)/;
/**
 * Values of a status column that may or may not mean an opt-out, because they can describe an order as well as a
 * subscription.
 */
const DOUBTFUL = /^(cancell?ed|inactive|disabled|unconfirmed)$/;
const STATUS_COLUMN = /statu[st]|state|subscri/;
/**
 * Matches the names of columns that never mark an e-mail opt-out. They concern another medium, such as SMS, or have a
 * value for every reader, such as an unsubscribe link.
 */
const UNRELATED_COLUMN = /sms|phone|call|fax|whatsapp|tracking|(url|link|token|code|key|hash|id)$/;

/**
 * Pairs of a pattern for a column's name and a test for the values in that column that mean an opt-out. The first
 * matching pattern applies.
 */
const RULES: readonly (readonly [RegExp, (value: string) => boolean])[] = [
  [
    /unsub|opt(ed)?out|donot(e?mail|contact|(allow|send)?(bulk)?email)|e?mails?disabled|disabled?e?mail|suppressed|bl[ao]cklisted|abgemeldet|d[ée]sabonn|d[ée]sinscri/,
    isMarked,
  ],
  // Mailchimp's file of cleaned addresses has the column CLEAN_TIME.
  [
    /(?<!soft|not)bounce[ds]?(at|on|date|time|e?mail|status|type|reason)?$|^clean(ed(at)?|time)$|complained|spamcomplaint/,
    (value) => isMarked(value) && !/^(soft|no(t?bounce|complaint)|ok$|valid$|deliver(ed|able)$)/.test(value),
  ],
  [
    /^(is|accepts|gdpr|e?mail|marketing|newsletter)*(subscri(be[dr]?|ption)(to(e?mails?|newsletter))?|opt(ed)?in|consent|newsletter|marketing(e?mails?)?)$/,
    (value) => NO.test(value) || OPTED_OUT.test(value),
  ],
  [
    /^(e?mails?(enabled|allowed)|(allow|can|okto|receives?)(bulk)?emails?)$/,
    (value) => NO.test(value) || OPTED_OUT.test(value),
  ],
  [/statu[st]|state|subscri|consent|marketing|^(tags?|labels?|notes?|)$/, (value) => OPTED_OUT.test(value)],
  // Any other column, such as a group or a segment, needs the exact words.
  [/^/, (value) => /^(unsubscribed|opt(ed)?out|donot(e?mail|contact))$/.test(value)],
];

export interface OptOutColumn {
  readonly name: string;
  readonly index: number;
  /** Whether the cell marks its row as unsubscribed. */
  optsOut(cell: string): boolean;
  /** Whether the cell is ambiguous: it may mark its row as unsubscribed, but may also mean something else. */
  isDoubtful(cell: string): boolean;
}

/** The columns that can mark a row as unsubscribed. */
export function optOutColumns(names: readonly string[], addressIndex: number): OptOutColumn[] {
  return names.flatMap((name, index) => {
    const word = wordOf(name);
    const test = RULES.find(([pattern]) => pattern.test(word))?.[1];
    if (test === undefined || index === addressIndex || UNRELATED_COLUMN.test(word)) return [];
    const isStatus = STATUS_COLUMN.test(word);
    return {
      name: name || `column ${index + 1}`,
      index,
      optsOut: (cell: string) =>
        cell
          .split(/[,;]|:::/)
          .map(wordOf)
          .some(test),
      isDoubtful: (cell: string) => isStatus && DOUBTFUL.test(wordOf(cell)),
    };
  });
}

function isMarked(value: string): boolean {
  return !NO.test(value) && !EMPTY.test(value) && !/^(subscribed|active|opt(ed)?in|allow(ed)?)$/.test(value);
}

function wordOf(text: string): string {
  return columnKey(text).replaceAll(/\p{P}/gu, '');
}
