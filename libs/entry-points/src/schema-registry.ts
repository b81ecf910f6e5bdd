export {
  type AvroOptions,
  type JsonSchemaOptions,
  type ProtobufOptions,
  type RegistryCodecOptions,
  type SchemaReference,
  type SchemaRegistry,
  schemaRegistry,
  type SchemaRegistryOptions,
  type SubjectContext,
} from '@trunkline/schema-registry';
