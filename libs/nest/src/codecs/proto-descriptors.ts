import type { DescFile, DescMessage } from '@bufbuild/protobuf';
import { protobuf, wellKnownTypes } from './protobuf.js';

/** The `FileDescriptorSet` that defines a message, in base64. Each file comes after those that it imports. */
export function descriptorSetOf(message: DescMessage): string {
  const { create, toBinary } = protobuf();
  const { FileDescriptorSetSchema } = wellKnownTypes();
  const files = new Set<DescFile>();
  const add = (file: DescFile): void => {
    if (files.has(file)) return;
    file.dependencies.forEach(add);
    files.add(file);
  };
  add(message.file);
  const set = create(FileDescriptorSetSchema, { file: [...files].map(({ proto }) => proto) });
  return toBinary(FileDescriptorSetSchema, set).toBase64();
}
