/**
 * How the CLI and the HTTP API convert between JSON and records that have a registered schema. The feature `schemas`
 * implements it. Without that feature, no topic has a schema, and records are bytes.
 */
import type { Json } from '../../base/json-value.ts'
import type { StepBudget } from '../../base/step-budget.ts'
import type { SluiceError } from '../../client/errors.ts'
import type { Client } from '../sdk/client.ts'

export type Side = 'key' | 'value'

export interface RecordSchemas {
  /** The ID of the latest schema of the topic's subject, or undefined if it has none. */
  readonly latestId: (client: Client, topic: string, side: Side) => Promise<number | undefined>
  readonly converterOf: (client: Client, options: ConversionOptions) => Promise<RecordConverter>
  /** The latest schema of the topic's subject, as columns. */
  readonly rowSchemaOf: (of: TopicSchemas, side: Side) => Promise<RowSchema | undefined>
  /** Soft-deletes the subjects of these topics, and returns their names. */
  readonly deleteSubjects: (
    client: Client,
    topics: readonly string[],
    dryRun: boolean,
  ) => Promise<readonly string[]>
}

export interface ConversionOptions {
  /** Whether Avro's decimals are numbers, and its dates and times are ISO 8601. */
  readonly logicalTypes?: boolean | undefined
}

export interface TopicSchemas extends ConversionOptions {
  readonly client: Client
  readonly topic: string
}

export interface RecordConverter {
  /** The error of a failed registry lookup. Once it is set, no further lookups are made. */
  readonly failure: SluiceError | undefined
  /** Why the first key or value with the ID of a registered schema could not be decoded. */
  readonly firstProblem: string | undefined
  /** Returns undefined if no registered schema can decode the bytes, or if decoding exceeds `effort`. Never rejects. */
  readonly read: (
    bytes: Uint8Array | undefined,
    effort?: StepBudget,
  ) => Promise<ReadableValue | undefined>
  /** Whether `read` would query the registry. */
  readonly needsLookup: (bytes: Uint8Array | undefined) => boolean
  /** Like `read`, but uses only cached schemas. */
  readonly readCached: (bytes: Uint8Array | undefined) => ReadableValue | undefined
  /** Rejects with `INVALID_RECORD`, which names the invalid field, or with the registry's error. */
  readonly write: (value: ReadableValue, side: Side) => Promise<Uint8Array>
}

/** A key or value as JSON. */
export interface ReadableValue {
  readonly schemaId: number
  /** Single-line JSON. Longs keep all their digits, which `JSON.parse` would round. */
  readonly json: string
  /** The Protobuf message name. Absent for the first message of the file. */
  readonly message?: string
  /** Set if the bytes of an Avro decimal look like a number, which `write` would otherwise reject. */
  readonly rawDecimals?: boolean
}

export const cellTypes = ['string', 'integer', 'number', 'boolean', 'json'] as const
/** A schema also has `text`, which its encoder parses, such as a date, and `any`, which is JSON or else a string. */
export type CellType = (typeof cellTypes)[number] | 'text' | 'any'

export interface RowSchema {
  /** By top-level field. A schema without fields has the one entry `value`. */
  readonly types: ReadonlyMap<string, CellType>
  /** JSON Schema's optional properties are absent rather than null. */
  readonly omitsNulls: boolean
  /** The top-level fields that can be null or absent. */
  readonly nullable: ReadonlySet<string>
  /** Throws `INVALID_RECORD`. */
  readonly encode: (json: Json) => Uint8Array
}
