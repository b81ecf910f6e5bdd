// Recognizes columns about consent by their names. The patterns down to NEWS match a name without its spaces.

const SUBJECT =
  /consent(?:ement|imiento|ed|s)?|permissions?|newsletters?|mail(?:ing)?lists?|opt(?:ed)?in|(?:okto|can(?:we)?|may(?:we)?)contact|contactable|emailupdates|einwilligung|zustimmung/;
/** The words that may surround a subject without making it about something else, as "photo" would. */
const NEUTRAL =
  /marketing|e?mail(?:ing|s)?|contact(?:ed)?|communications?|gdpr|dsgvo|double|explicit|customer|user|given|gave|granted|obtained|confirmed|status|state|preferences?|abonniert|member|flag|send|from|has|for|the|our|you|is|on|to|in|be|do/;
const ONLY_KNOWN_WORDS = new RegExp(`^(?:${SUBJECT.source}|subscribed?|${NEUTRAL.source})+$`);
/** A name with a word of each of these two patterns asks whether the reader wants e-mail, whatever else it says. */
const AGREEMENT =
  /consent|permi(ssion|t)|opt(ed)?in|(can|may)we|okto|agree|accept|allow|want|wish|like(?!l)|(send|keep)me|receive(?!d)|sign(ed|me)?up|join|add(me)?to|subscri(be(?!r)|ption)/;
const EMAIL = /email|newsletter|mailing|maillist|marketing/;
/** An agreement to one of these may be about e-mail. */
const NEWS = /news|update|promotions|offers|contact/;
/** With one of these words, a question may be about another use of the address, or about marketing without e-mail. */
const OTHER_PURPOSE =
  /\b(cookies?|photos?|post(al)?|direct mail|print(ed)?|paper|push|texts?|shar(e|ing)|to see|publish|(third|3rd) part\w+|(?<!and (its |our )?)partners?|receipts?|invoices?|(?<!in )orders?|html|accept all|up with)\b/;
const REVERSAL =
  /withdr[ae]wn?(?:al)?|revoked?|denied|refus(?:ed|al)|declined?|rejected|removed?|excluded?|disabled|blocked|stop(?:ped)?|cancell?ed|expired|lapsed|missing|paused|skip|object(?:s|ed|ion)|\bleft\b|\boff\b|widerrufen/;
/** A "no" counts only at the start of a name, because at the end it abbreviates "number". */
const NEGATION = new RegExp(
  String.raw`^non?\b|^no(?=consent|news|marketing|e?mail)|\b(?:not|dont|never|without|keine?n?)\b|donot|${REVERSAL.source}`,
  'g',
);
const DOUBLE_NEGATION = new RegExp(String.raw`\b(?:not|never) (?:${REVERSAL.source})`, 'g');
/** In a sentence, only a negation beside the agreement surely reverses it. "Don't miss out, sign up" has another. */
const NEGATED_AGREEMENT = new RegExp(
  String.raw`\b(?:not|dont) (?:to )?(?:${AGREEMENT.source})|(?:consent|permission) (?:${REVERSAL.source})`,
);
/** The end of a name whose column says when or how a reader has decided, and may be empty for one who has agreed. */
const DETAIL = / (date|time|timestamp|at|on|source|method|ip|text|version|level|reason)$/;
/** Columns about what happened to an earlier e-mail. */
const DELIVERY = /\b(open(ed|s)?|click(ed|s)?(?! here| to)|(?<!be )sent|bounce[ds]?|complain(ed|ts?))\b/;
/** A name may list both of its answers, as "Newsletter (on/off)" does. The negative one then reverses nothing. */
const BOTH_ANSWERS = new RegExp(
  String.raw`\b(?:yes (?:or )?no|y n|true false|1 yes 0 no|0 no 1 yes|on (?:or )?off)\b|(?<=\bopt in) (?:or )?out\b|` +
    String.raw`\b(?:given|granted|accepted) or (?:${REVERSAL.source})|(?:${REVERSAL.source}) or (?:given|granted|accepted)`,
  'g',
);

export interface ConsentColumn {
  /** The answer that refuses: a yes under "Consent withdrawn", and either one if the name can be read both ways. */
  readonly refusal: 'no' | 'yes' | 'either';
  /** False if the column may be about something other than e-mail, as "Photo consent" is. */
  readonly isCertain: boolean;
}

/** Returns undefined unless the name is about consent, permission or a mailing list. */
export function consentColumn(name: string): ConsentColumn | undefined {
  const words = wordsOf(name).replaceAll(DOUBLE_NEGATION, '');
  const affirmed = words.replaceAll(NEGATION, '');
  const isNegated = affirmed !== words;
  // In a negated column, a date or a reason marks the refusal.
  const topic = (isNegated ? affirmed.replace(DETAIL, '') : affirmed).replaceAll(' ', '');
  const isPlain = ONLY_KNOWN_WORDS.test(topic);
  const asksForEmail = AGREEMENT.test(topic) && EMAIL.test(topic);
  if (DELIVERY.test(words) && !asksForEmail) return undefined;
  const refusal = isNegated ? 'yes' : 'no';
  const isPlainRefusal = isNegated && isPlain && (EMAIL.test(topic) || topic.includes('subscribe'));
  if (!SUBJECT.test(topic) && !asksForEmail && !isPlainRefusal) {
    const mayConcernEmail = isNegated
      ? /^(contact|subscri(ber|ption))$/.test(topic)
      : AGREEMENT.test(topic) && NEWS.test(topic);
    return mayConcernEmail ? { refusal, isCertain: false } : undefined;
  }
  if (isNegated && !isPlain && asksForEmail && !NEGATED_AGREEMENT.test(words))
    return { refusal: 'either', isCertain: false };
  const mayBeOther = OTHER_PURPOSE.test(words) || DELIVERY.test(words) || (!isNegated && DETAIL.test(words));
  return { refusal, isCertain: (isPlain || asksForEmail) && !mayBeOther };
}

/** The words of a name in lower case, without a hint at its values such as "(yes/no)". */
function wordsOf(name: string): string {
  return name
    .replace(/^no(\.| of\b)/i, 'number ')
    .replaceAll(/(?<=\p{Ll})(?=\p{Lu})/gu, ' ')
    .toLowerCase()
    .replaceAll(/['’]/g, '')
    .replaceAll(/(?<=granted|given|accepted|withdrawn|revoked|denied|declined|refused) ?\//g, ' or ')
    .replaceAll(/[^\p{L}\d]+/gu, ' ')
    .replaceAll(BOTH_ANSWERS, '')
    .trim();
}
