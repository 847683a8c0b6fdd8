/**
 * The pure logic that other features may use: the types of rows, Avro's encoding, the parsers of schemas, and the
 * registry's stored state.
 */
export { type SchemaType } from './api/schemas.ts'
export { AvroInput, AvroOutput } from './avro/binary.ts'
export { parseAvro } from './avro/parse.ts'
export { type AvroType } from './avro/types.ts'
export { type TypedSource } from './check-request.ts'
export { parseJsonSchema } from './json/parse.ts'
export { scalarNames } from './protobuf/file.ts'
export { registryCodec, type RegistryRecord } from './registry/records.ts'
export { Registry } from './registry/registry.ts'
export {
  decodeRegistrySnapshot,
  encodeRegistrySnapshot,
  type LeaderSnapshot,
  planRestore,
  recordsOf,
  type RegistrySnapshot,
  type RestorePlan,
  storedLeaderEpoch,
} from './registry/snapshot.ts'
export {
  type Cell,
  columnCountMax,
  fieldNameLengthMax,
  InexactCell,
  primitiveKinds,
  type PrimitiveType,
  type Row,
  valueCountMax,
} from './rows/cells.ts'
export {
  cellsOf,
  jsonText,
  microsOf,
  problemOf,
  readerOf,
  type RecordReader,
  type RowFormat,
  type SourceField,
  type SourceType,
  type TextType,
  tooManyValues,
} from './rows/record-reader.ts'
export { takeoverKey, takeoverOf } from './schemas-topic.ts'
