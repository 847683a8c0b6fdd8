/** The names of schemas that `sluice` exports. */
export {
  type AvroOptions,
  type JsonSchemaOptions,
  type ProtobufOptions,
  type SchemaOptions,
  type ValidatorOptions,
  serde,
} from './sdk/serde.ts'
export { type AvroValue, type JsonOf, type JsonSchemaValue } from './sdk/schema-types.ts'
export { type WriterSchema } from './core/schema-codec.ts'
export { type RegistryOptions } from './client/schema-serde.ts'
export {
  type NewSchema,
  type SchemaAdmin,
  type SchemaRegistryDescription,
} from './client/schema-admin.ts'
export {
  type CompatibilityLevel,
  type SchemaImport,
  type SchemaReference,
  type SchemaSettings,
  type SchemaText,
  type SubjectVersion,
} from './core/api/schemas.ts'
