const IPV4 = /^(?:(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)(?:\.(?!$)|$)){4}$/;
const IPV6_GROUPS = 8;

/** Returns one spelling for all forms of an IP address, or undefined if the text is not one. */
export function canonicalIp(text: string): string | undefined {
  if (IPV4.test(text)) return text;
  const address = text.replace(/^\[(.*)\]$/, '$1').replace(/%.+$/, '');
  const mapped = /^::ffff:(.+)$/i.exec(address)?.[1];
  if (mapped !== undefined && IPV4.test(mapped)) return mapped;
  const [head = [], tail, extra] = address.split('::').map((part) => (part === '' ? [] : part.split(':')));
  const omitted = IPV6_GROUPS - head.length - (tail?.length ?? 0);
  if (extra !== undefined || (tail === undefined ? omitted !== 0 : omitted < 1)) return undefined;
  const groups = [...head, ...Array.from({ length: omitted }, () => '0'), ...(tail ?? [])];
  if (!groups.every((group) => /^[\da-f]{1,4}$/i.test(group))) return undefined;
  return groups.map((group) => Number.parseInt(group, 16).toString(16)).join(':');
}
