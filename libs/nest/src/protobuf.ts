import { createRequire } from 'node:module';

type Protobuf = typeof import('@bufbuild/protobuf');

let loaded: Protobuf | undefined;

/** protobuf-es, loaded for those who have such contracts: it takes longer to load than the bus and this library together. */
export function protobuf(): Protobuf {
  loaded ??= createRequire(import.meta.url)('@bufbuild/protobuf') as Protobuf;
  return loaded;
}
