/** A command argument. Bytes must be Buffers, because ioredis converts other arrays to strings. */
export type Argument = string | number | Buffer;

/** Encodes a command in RESP, as texts with the Buffers among its arguments between them. The last part is a text. */
export function commandParts(name: string, args: readonly Argument[]): (string | Buffer)[] {
  const parts: (string | Buffer)[] = [];
  let text = `*${args.length + 1}\r\n$${name.length}\r\n${name}\r\n`;
  for (const argument of args) {
    if (typeof argument === 'object') {
      parts.push(`${text}$${argument.length}\r\n`, argument);
      text = '\r\n';
    } else {
      const value = typeof argument === 'string' ? argument : digitsOf(argument);
      text += `$${Buffer.byteLength(value)}\r\n${value}\r\n`;
    }
  }
  parts.push(text);
  return parts;
}

/** `String` would round a large integer, or give it an exponent, which Redis rejects. */
function digitsOf(number: number): string {
  return String(Number.isInteger(number) && !Number.isSafeInteger(number) ? BigInt(number) : number);
}
