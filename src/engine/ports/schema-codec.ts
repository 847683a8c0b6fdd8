/** Writes and reads values by one schema. `edge/schema` has one for each format, and the SDK makes serdes of them. */
import { type SchemaImport, type SchemaText, type SchemaType } from '../../core/api/schemas.ts'

/** A text with the files that it imports. Each of those is registered under its name as the subject. */
export interface SchemaFile {
  readonly text: string
  readonly imports: readonly (SchemaFile & { readonly name: string })[]
}

/** The schema by which a record was written, as the registry gives it. Texts of Protobuf are descriptors in base64. */
export interface WriterSchema {
  readonly schema: SchemaText
  readonly imports: readonly SchemaImport[]
}

/** Its functions throw errors whose messages name the field. */
export interface SchemaCodec<T> {
  readonly type: SchemaType
  readonly file: SchemaFile
  /** The value behind a head with this id. */
  readonly write: (value: T, id: number) => Uint8Array
  /** Makes the function that reads what another schema of its format wrote, head included. Without one: what it wrote itself. */
  readonly readerFor: (writer: WriterSchema | undefined) => (bytes: Uint8Array) => T
}
