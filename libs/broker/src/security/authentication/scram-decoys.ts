import { type Hashes, type Random, toBase64Url, utf8 } from '@trunkline/kernel';
import {
  type MetadataImage,
  SCRAM_ITERATIONS_MIN,
  type ScramCredential,
  type ScramImage,
  type ScramMechanism,
  scramDecoySecret,
} from '@trunkline/broker-metadata';

/** What a client learns about a user before it has proved anything. */
export type ScramChallenge = Pick<ScramCredential, 'salt' | 'iterations'>;

/** The look of a challenge, which depends on the tool that created the user. */
interface Shape {
  readonly style: 'format' | 'java' | 'hex' | 'base64url' | 'binary';
  readonly length: number;
  readonly iterations: number;
}

const DEFAULT_SHAPES = new Map<string, Shape>([
  ['', { style: 'format', length: 25, iterations: SCRAM_ITERATIONS_MIN }],
]);
/** Each shape costs one HMAC for each login. */
const SHAPES_MAX = 32;
/** Kafka's Java tools write a random number of this size in base 36. */
const JAVA_SALT_BITS = 130;

/**
 * Invents the challenge of an unknown user, so that a login does not reveal which users exist. It has the shape of a
 * real user's, and is the same on every node and after a restart.
 */
export class ScramDecoys {
  /** Used until the metadata is loaded, and while the cluster has never had a user. */
  readonly #localSecret: string;
  #users: ScramImage | undefined;
  #shapes: ReadonlyMap<string, Shape> = DEFAULT_SHAPES;

  constructor(
    private readonly mechanism: ScramMechanism,
    private readonly image: () => Pick<MetadataImage, 'scram' | 'configs'> | undefined,
    private readonly hashes: Hashes,
    random: Random,
  ) {
    this.#localSecret = random.uuid();
  }

  of(user: string): ScramChallenge {
    const image = this.image();
    const secret = utf8((image && scramDecoySecret(image.configs)) ?? this.#localSecret);
    const draw = (label: string): Uint8Array =>
      this.hashes.hmac('sha512', secret, utf8(`${this.mechanism.name},${label},${user}`));
    // The shape with the highest draw wins, so a new shape changes only the decoys that it takes over.
    const ranked = Array.from(this.#shapesOf(image?.scram), ([key, shape]) => ({ rank: draw(key).toBase64(), shape }));
    const { shape } = ranked.reduce((best, one) => (one.rank > best.rank ? one : best));
    const blocks = Array.from({ length: Math.ceil((shape.length + 1) / 64) }, (_, block) => [...draw(`salt ${block}`)]);
    return { salt: saltOf(shape, Uint8Array.from(blocks.flat())), iterations: shape.iterations };
  }

  /** The most common shapes of the real users. */
  #shapesOf(users: ScramImage | undefined): ReadonlyMap<string, Shape> {
    if (users === this.#users) return this.#shapes;
    const counted = new Map<string, { readonly shape: Shape; readonly count: number }>();
    for (const credentials of users?.values() ?? []) {
      const credential = credentials.get(this.mechanism.code);
      if (credential === undefined) continue;
      const shape = shapeOf(credential);
      const key = `${shape.style} ${shape.length} ${shape.iterations}`;
      counted.set(key, { shape, count: (counted.get(key)?.count ?? 0) + 1 });
    }
    const common = [...counted]
      .toSorted((a, b) => b[1].count - a[1].count || (a[0] < b[0] ? -1 : 1))
      .slice(0, SHAPES_MAX);
    this.#users = users;
    this.#shapes = common.length === 0 ? DEFAULT_SHAPES : new Map(common.map(([key, { shape }]) => [key, shape]));
    return this.#shapes;
  }
}

function shapeOf({ salt, iterations }: ScramChallenge): Shape {
  const text = String.fromCharCode(...salt);
  if (/^[\da-f]+$/.test(text)) return { style: 'hex', length: salt.length, iterations };
  if (/^[\da-z]{22,26}$/.test(text)) return { style: 'java', length: 26, iterations };
  if (/^[\w-]{21}[AQgw][\w-]{3}$/.test(text)) return { style: 'format', length: 25, iterations };
  return { style: /^[\w-]+$/.test(text) ? 'base64url' : 'binary', length: salt.length, iterations };
}

function saltOf({ style, length }: Shape, bytes: Uint8Array): Uint8Array {
  if (style === 'binary') return bytes.subarray(0, length);
  if (style === 'format') return utf8((uuidOf(bytes.slice(0, 16)) + uuidOf(bytes.slice(16, 32))).slice(0, length));
  const hex = bytes.toHex();
  if (style === 'java') return utf8(BigInt.asUintN(JAVA_SALT_BITS, BigInt(`0x${hex}`)).toString(36));
  return utf8((style === 'hex' ? hex : toBase64Url(bytes)).slice(0, length));
}

/** Spells bytes as `Random.uuid` would: with the version and variant bits set, and without a leading dash. */
function uuidOf(bytes: Uint8Array): string {
  bytes[6] = (bytes[6]! & 0x0f) | 0x40;
  bytes[8] = (bytes[8]! & 0x3f) | 0x80;
  const text = toBase64Url(bytes);
  return text.startsWith('-') ? text[1]!.replace('-', '_') + text.slice(1) : text;
}
