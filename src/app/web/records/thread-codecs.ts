/** How the record threads decode and encode keys and values with schemas. The codecs come from a feature. */
import type { ReadableValue } from '../../operations/record-schemas.ts'

export interface ThreadSchemas {
  /** The results of `SchemaHooks.lookUp`. Null for an ID that was looked up and is not registered. */
  readonly byId: ReadonlyMap<number, string | null>
  /** Whether the caller will look up further IDs. */
  readonly mayLookUp: boolean
  readonly logicalTypes: boolean
}

/** A key or value as JSON text. */
export interface RecordField {
  readonly side: 'key' | 'value'
  readonly schemaId: number
  readonly json: string
  /** The Protobuf message. */
  readonly message?: string
}

export interface EncodeRequest {
  readonly schemas: ThreadSchemas
  readonly values: readonly RecordField[]
}

/** The bytes of each value, up to the first that does not match its schema. */
export interface EncodeResult {
  readonly encoded: readonly Uint8Array[]
  readonly mismatch?: string
}

/** The codecs of one request. */
export interface ThreadCodecs {
  /** The IDs in decoded bytes that the caller has not looked up yet. */
  readonly missingIds: ReadonlySet<number>
  /** How many keys and values had a registered schema. */
  readonly decodedCount: number
  /** Returns undefined if no registered schema decodes the bytes. */
  readonly decode: (bytes: Uint8Array) => ReadableValue | undefined
  readonly encode: (values: readonly RecordField[]) => EncodeResult
}

/** The codecs of a build without schemas. */
export const noCodecs: ThreadCodecs = {
  missingIds: new Set(),
  decodedCount: 0,
  decode: () => undefined,
  encode: () => ({
    encoded: [],
    mismatch: 'names a schema, but this build has no schema registry',
  }),
}
