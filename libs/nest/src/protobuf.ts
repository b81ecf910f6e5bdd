import { createRequire } from 'node:module';

type Protobuf = typeof import('@bufbuild/protobuf');

/** protobuf-es, loaded for those who have such contracts: it takes longer to load than the bus and this library together. */
export function protobuf(): Protobuf {
  return createRequire(import.meta.url)('@bufbuild/protobuf') as Protobuf;
}
