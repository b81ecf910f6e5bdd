import { columnKey } from './placeholders.js';

const NO = /^(no?|f|false|0+|off|☐|nein|falsch|non|faux|falso|n[ãa]o|nee|nej|nie)$/;
const EMPTY = /^(|null|none|na[nt]?|never)$/;
const OPTED_OUT =
  /^(unsub|no[nt]subscribed|neversubscribed|opt(ed)?out|donot(e?mail|contact)|cleaned|bounced|complained|suppressed|bl[ao]cklisted|abgemeldet|d[ée]sabonn|d[ée]sinscri)/;
/** Such a column is about another channel, or has a value for every reader. */
const UNRELATED_COLUMN = /sms|phone|call|fax|whatsapp|tracking|(url|link|token|code|key|hash|id)$/;

/** By the name of a column, the test for a value that opts out. The first match applies. */
const RULES: readonly (readonly [RegExp, (value: string) => boolean])[] = [
  [
    /unsub|opt(ed)?out|donot(e?mail|contact)|suppressed|bl[ao]cklisted|abgemeldet|d[ée]sabonn|d[ée]sinscri/,
    (value) => !NO.test(value) && !EMPTY.test(value) && !/^(subscribed|active|opt(ed)?in)$/.test(value),
  ],
  [
    /^(is|accepts|gdpr|e?mail|marketing|newsletter)*(subscri(be[dr]?|ption)(to(e?mails?|newsletter))?|opt(ed)?in|consent|newsletter|marketing(e?mails?)?)$/,
    (value) => NO.test(value) || OPTED_OUT.test(value),
  ],
  [/statu[st]|state|subscri|consent|marketing|^(tags?|labels?|notes?|)$/, (value) => OPTED_OUT.test(value)],
  // Any other column, such as a group or a segment, needs the exact words.
  [/^/, (value) => /^(unsubscribed|opt(ed)?out|donot(e?mail|contact))$/.test(value)],
];

/** Returns the test for a row that is marked as unsubscribed, or undefined if no column can mark one. */
export function optOutTest(
  names: readonly string[],
  addressIndex: number,
): ((cells: readonly string[]) => boolean) | undefined {
  const columns = names.map(wordOf).flatMap((name, index) => {
    const optsOut = RULES.find(([pattern]) => pattern.test(name))?.[1];
    return optsOut === undefined || index === addressIndex || UNRELATED_COLUMN.test(name) ? [] : [{ index, optsOut }];
  });
  if (columns.length === 0) return undefined;
  return (cells) =>
    columns.some(({ index, optsOut }) =>
      (cells[index] ?? '')
        .split(/[,;]|:::/)
        .map(wordOf)
        .some(optsOut),
    );
}

function wordOf(text: string): string {
  return columnKey(text).replaceAll(/\p{P}/gu, '');
}
