// Checks for the vector files that do not describe a single message.
import { createHash, createHmac, pbkdf2Sync } from 'node:crypto';
import { difference, fromBase64, fromHex, same, toBase64, toHex } from './json-form.mjs';

export function primitives({ Reader, Writer }, varints) {
  const read = {
    unsignedVarint: (reader) => reader.unsignedVarint(),
    float64: (reader) => reader.float64(),
    uuid: (reader) => reader.uuid(),
  };
  return (vector) => {
    const { type, value, hex, decodeOnly, left, error } = vector;
    if (type === 'varint' || type === 'varlong') return signedVarint(varints, vector);
    if (!(type in read)) return `unknown type ${type}`;
    const reader = new Reader(fromHex(hex));
    if (error !== undefined) return expectMalformed(() => read[type](reader));
    const seen = read[type](reader);
    if (!(type === 'float64' ? Object.is(seen, Number(value)) : same(seen, value))) return `read ${seen}`;
    if (reader.remaining !== (left ?? 0)) return `${reader.remaining} bytes are left over`;
    if (decodeOnly === true) return undefined;
    const writer = new Writer();
    writer.begin();
    writer[type](value);
    const written = toHex(Buffer.concat(writer.finish()));
    return written === hex ? undefined : `wrote ${written}`;
  };
}

/** Signed varints occur only in record batches, which have their own codec. */
function signedVarint({ VarintReader, writeVarint, writeVarlong }, { type, value, hex, decodeOnly, left, error }) {
  const bytes = fromHex(hex);
  const reader = new VarintReader(bytes, 0, bytes.length);
  if (error !== undefined) return expectMalformed(() => reader[type](), 'CORRUPT_MESSAGE');
  const seen = reader[type]();
  if (seen !== value) return `read ${seen}`;
  if (bytes.length - reader.at !== (left ?? 0)) return `${bytes.length - reader.at} bytes are left over`;
  if (decodeOnly === true) return undefined;
  const buffer = Buffer.alloc(10);
  const written = toHex(buffer.subarray(0, (type === 'varint' ? writeVarint : writeVarlong)(buffer, 0, value)));
  return written === hex ? undefined : `wrote ${written}`;
}

/** The codec of record batches reads a varlong as a number, so it may round one that `parseLine` made a bigint. */
export function isInexactVarlong({ type, value }) {
  return type === 'varlong' && typeof value === 'bigint';
}

function expectMalformed(run, code = 'MALFORMED') {
  try {
    return `was read as ${run()} instead of being rejected`;
  } catch (error) {
    return error.code === code ? undefined : `was rejected with an unexpected error: ${error.stack}`;
  }
}

export function murmur2Lines({ murmur2, partitionOfKey }) {
  return ({ key, murmur2: hash, partition }) => {
    const bytes = fromHex(key);
    const seen = { hash: murmur2(bytes), partition: byCount(partition, (count) => partitionOfKey(bytes, count)) };
    return difference(seen, { hash, partition });
  };
}

export function groupPartitions({ javaHashCode, partitionOfGroup }) {
  return ({ id, hashCode, partition }) => {
    const seen = { hashCode: javaHashCode(id), partition: byCount(partition, (count) => partitionOfGroup(id, count)) };
    return difference(seen, { hashCode, partition });
  };
}

function byCount(partition, compute) {
  return Object.fromEntries(Object.keys(partition).map((count) => [count, compute(Number(count))]));
}

export function apis(protocol) {
  return (line) => {
    const api = protocol.apiByKey(line.apiKey);
    if (!line.hasVersions) return api === undefined ? undefined : 'has a table although the API has no versions';
    if (api === undefined) return 'no table';
    const [first, last] = api.versions;
    const versions = Array.from({ length: last - first + 1 }, (_, index) => first + index);
    const shown = protocol.advertisedVersions(api);
    const seen = {
      name: api.name,
      min: first,
      max: last,
      requestHeaderVersions: versions.map((version) => protocol.requestHeaderVersion(api, version)),
      responseHeaderVersions: versions.map((version) => protocol.responseHeaderVersion(api, version)),
      broker: shown && { min: shown[0], max: shown[1] },
    };
    const { name, min, max, requestHeaderVersions, responseHeaderVersions, advertised_broker: broker } = line;
    return difference(seen, { name, min, max, requestHeaderVersions, responseHeaderVersions, broker });
  };
}

/** Checks the lists in enums.json that our code also defines. Each check returns the difference, if any. */
export function enums({ protocol, kernel, records }) {
  const lists = {
    errors: (rows) => {
      const ours = Object.entries(protocol.ERROR_CODES).map(([name, { code, retriable }]) => ({
        code,
        name,
        retriable,
      }));
      return difference(byCode(ours), byCode(rows));
    },
    compressionType: (rows) =>
      difference(kernel.COMPRESSION_TYPES, Object.fromEntries(rows.map(({ name, code }) => [name, code]))),
    controlRecordType: (rows) => {
      const known = rows.filter(({ code }) => code >= 0).map(({ name, code }) => [name, code]);
      return difference(records.CONTROL_TYPES, Object.fromEntries(known));
    },
  };
  return (name, rows) => lists[name]?.(rows);
}

export const ENUMS_CHECKED = ['errors', 'compressionType', 'controlRecordType'];

const byCode = (rows) => [...rows].sort((left, right) => left.code - right.code);

export function crc32cLines({ crc32c, crc32cInJs }) {
  return ({ data, crc32c: sum }) => {
    const bytes = fromHex(data);
    const seen = { ours: crc32c(bytes), inJs: crc32cInJs(bytes) };
    return difference(seen, { ours: sum, inJs: sum });
  };
}

/** Computes a full SCRAM exchange (RFC 5802) with node:crypto. This verifies the vectors, not our code. */
export function scram() {
  return (line) => {
    const name = line.mechanism === 'SCRAM-SHA-256' ? 'sha256' : 'sha512';
    const bytes = name === 'sha256' ? 32 : 64;
    const salted = pbkdf2Sync(line.password, fromBase64(line.salt), line.iterations, bytes, name);
    const hmac = (key, text) => createHmac(name, key).update(text).digest();
    const clientKey = hmac(salted, 'Client Key');
    const storedKey = createHash(name).update(clientKey).digest();
    const serverKey = hmac(salted, 'Server Key');
    const withoutProof = line.clientFinal.slice(0, line.clientFinal.lastIndexOf(',p='));
    const exchange = [line.clientFirst.slice('n,,'.length), line.serverFirst, withoutProof].join(',');
    const signature = hmac(storedKey, exchange);
    const proof = clientKey.map((byte, at) => byte ^ signature[at]);
    const serverSignature = hmac(serverKey, exchange);
    const seen = {
      saltedPassword: toBase64(salted),
      clientKey: toBase64(clientKey),
      storedKey: toBase64(storedKey),
      serverKey: toBase64(serverKey),
      clientProof: toBase64(proof),
      serverSignature: toBase64(serverSignature),
      clientFinal: `${withoutProof},p=${toBase64(proof)}`,
      serverFinal: `v=${toBase64(serverSignature)}`,
    };
    return difference(seen, Object.fromEntries(Object.keys(seen).map((key) => [key, line[key]])));
  };
}
