/**
 * The port that encodes and decodes values with a schema. `features/schemas/host` implements it for each format, and the SDK
 * builds serdes on it.
 */
import { type SchemaImport, type SchemaText, type SchemaType } from './api/schemas.ts'

/** A schema's text and the files that it imports. Each import is registered with its name as the subject. */
export interface SchemaFile {
  readonly text: string
  readonly imports: readonly (SchemaFile & { readonly name: string })[]
}

/**
 * The schema with which a record was written, as the registry returns it. For Protobuf, the text is a base64-encoded
 * descriptor.
 */
export interface WriterSchema {
  /** The schema itself. */
  readonly schema: SchemaText
  /** The schemas that it references, directly or indirectly. */
  readonly imports: readonly SchemaImport[]
}

/** Errors thrown by these functions name the offending field. */
export interface SchemaCodec<T> {
  readonly type: SchemaType
  readonly file: SchemaFile
  /**
   * Encodes a value, preceded by a header with this schema ID. The bytes of a key must never change between releases,
   * because they select its partition and its entry in a store. `isValue` states that the result is not used as a key.
   */
  readonly write: (value: T, id: number, isValue?: boolean) => Uint8Array
  /**
   * Creates a decoder for data, including its header, that was written with another schema of the same format. Without
   * `writer`, it decodes data written with this schema.
   */
  readonly readerFor: (writer: WriterSchema | undefined) => (bytes: Uint8Array) => T
}
