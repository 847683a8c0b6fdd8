/**
 * Turns the body of a write into one batch for each partition. It runs in the encoding thread, unless the body is small
 * and names no schema.
 */
import { parseJson, printJson } from '../../../base/json-value.ts'
import { SluiceError } from '../../../client/errors.ts'
import { type RecordHeader } from '../../../protocol/core/record/batch-writer.ts'
import { batchesOf, type NewBatches } from '../../../protocol/grpc/pubsub/publish.ts'
import { type NewRecord } from '../../../protocol/grpc/pubsub/records.ts'
import { schemaIdAt } from '../../../protocol/core/record/schema-id.ts'
import { type EndpointRequest, endpoints } from '../../../protocol/http/core/endpoints.ts'
import { jsonOf, validated } from '../../../protocol/http/request-body.ts'
import { type EncodedFields, recordOfFields } from '../../operations/json-record.ts'
import { type Side } from '../../operations/record-schemas.ts'
import { type RecordField, type ThreadCodecs, type ThreadSchemas } from './thread-codecs.ts'

export type WriteBody = EndpointRequest<'POST /topics/{topic}/records'>
export type RecordErrorOf = (index: number, reason: string) => SluiceError

export interface WriteRequest {
  readonly body: Uint8Array
  readonly itemCountMax: number
  readonly topic: { readonly name: string; readonly partitionCount: number }
  /** The timestamp of a record that has none. */
  readonly wallMs: number
  readonly schemas: ThreadSchemas
}

export interface EncodedWrite extends NewBatches {
  /** The input of the equivalent CLI command, unless it is too long to show. */
  readonly lines: readonly string[] | undefined
  readonly usesLogicalTypes: boolean
  /** The sides on which some record has bytes without a schema ID. */
  readonly rawSides: readonly Side[]
}

/** The request must be repeated with these schemas. */
export interface NeededSchemas {
  readonly schemaIds: readonly number[]
  readonly logicalTypes: boolean
}

/** The equivalent CLI command includes the records up to this length. Longer input is referred to as a file. */
const inlineLengthMax = 2000
const schemaCountMax = 20
const sides = ['key', 'value'] as const

/** Throws `HttpError` or `SluiceError` for an invalid body. */
export function encodeWrite(
  request: WriteRequest,
  codecs: ThreadCodecs,
): EncodedWrite | NeededSchemas {
  const { takes } = endpoints['POST /topics/{topic}/records']
  const body = validated(takes, jsonOf(request.body, request.itemCountMax) ?? {}, 'body')
  const { records, logicalTypes = false } = body
  checkPartitions(records, request.topic)
  const { values, schemaIds } = schemaFieldsOf(records, invalidRecord)
  if (schemaIds.length > request.schemas.byId.size) return { schemaIds, logicalTypes }
  const encoded = fieldsByRecord(values, codecs.encode(values), invalidRecord)
  const plain = records.map((record, index) =>
    newRecordOf(record, index, encoded.get(index), request.wallMs),
  )
  const isRaw = (bytes: Uint8Array | undefined): boolean =>
    bytes !== undefined && schemaIdAt(bytes) === undefined
  return {
    ...batchesOf(plain, request.topic.partitionCount),
    lines: commandInputOf(records, encoded),
    usesLogicalTypes: logicalTypes && encoded.size > 0,
    rawSides: sides.filter((side) => plain.some((record) => isRaw(record[side]))),
  }
}

function checkPartitions(
  records: WriteBody['records'],
  { name, partitionCount }: WriteRequest['topic'],
): void {
  if (records.length === 0)
    throw new SluiceError('INVALID_ARGUMENT', 'Specify at least one record.')
  const outOfRange = records.find(({ partition = 0 }) => partition >= partitionCount)
  if (outOfRange === undefined) return
  const message = `Topic ${name} has partitions 0 to ${partitionCount - 1}, not ${outOfRange.partition ?? ''}.`
  throw new SluiceError('INVALID_ARGUMENT', message)
}

function invalidRecord(index: number, reason: string): SluiceError {
  return new SluiceError('INVALID_RECORD', `records[${index}]: ${reason}`)
}

interface IndexedField extends RecordField {
  readonly index: number
}

/** The keys and values that have a schema ID. */
export function schemaFieldsOf(
  records: WriteBody['records'],
  errorOf: RecordErrorOf,
): { readonly values: readonly IndexedField[]; readonly schemaIds: readonly number[] } {
  const values: IndexedField[] = []
  const add = (index: number, side: Side, record: WriteBody['records'][number]): void => {
    const [json, schemaId, message] =
      side === 'key'
        ? [record.key, record.keySchemaId, record.keyMessage]
        : [record.value, record.valueSchemaId, record.valueMessage]
    if (schemaId === undefined || typeof json !== 'string')
      throw errorOf(
        index,
        `to use a schema, set ${side}SchemaId, and ${side} to a string that contains JSON`,
      )
    values.push({ index, side, schemaId, json, ...(message !== undefined && { message }) })
  }
  records.forEach((record, index) => {
    if ((record.keySchemaId ?? record.keyMessage) !== undefined) add(index, 'key', record)
    if ((record.valueSchemaId ?? record.valueMessage) !== undefined) add(index, 'value', record)
  })
  const schemaIds = [...new Set(values.map(({ schemaId }) => schemaId))]
  if (schemaIds.length <= schemaCountMax) return { values, schemaIds }
  const message = `The records use ${schemaIds.length} schemas. Send at most ${schemaCountMax} in one request.`
  throw new SluiceError('INVALID_ARGUMENT', message)
}

/** Returns the encoded keys and values by the index of their record. */
export function fieldsByRecord(
  values: readonly IndexedField[],
  { encoded, mismatch = '' }: ReturnType<ThreadCodecs['encode']>,
  errorOf: RecordErrorOf,
): ReadonlyMap<number, EncodedFields> {
  const fields = new Map<number, Partial<Record<Side, Uint8Array>>>()
  for (const [at, { index, side }] of values.entries()) {
    const bytes = encoded[at]
    if (bytes === undefined) throw errorOf(index, `the ${side} ${mismatch}`)
    fields.getOrInsert(index, {})[side] = bytes
  }
  return fields
}

function newRecordOf(
  fields: WriteBody['records'][number],
  index: number,
  encoded: EncodedFields | undefined,
  wallMs: number,
): NewRecord {
  try {
    const { key, value, headers, timestampMs = wallMs, partition } = recordOfFields(fields, encoded)
    return { key, value, headers: headers as readonly RecordHeader[], timestampMs, partition }
  } catch (cause) {
    if (!(cause instanceof SluiceError)) throw cause
    throw new SluiceError(cause.code, `records[${index}]: ${cause.message}`)
  }
}

function commandInputOf(
  records: WriteBody['records'],
  encoded: ReadonlyMap<number, EncodedFields>,
): readonly string[] | undefined {
  const lines: string[] = []
  let length = 0
  for (const [index, record] of records.entries()) {
    const line = JSON.stringify({ ...record, readableKey: undefined, readableValue: undefined })
    length += line.length
    if (length > inlineLengthMax) return undefined
    const fields = encoded.get(index)
    lines.push(fields === undefined ? line : withEmbeddedJson(line, fields))
  }
  return lines
}

/** The CLI takes a key or value with a schema as JSON, not as a string that contains JSON. */
function withEmbeddedJson(line: string, encoded: EncodedFields): string {
  const fields = Object.entries(JSON.parse(line) as Record<string, unknown>).map(
    ([name, field]) => {
      const json = name in encoded ? printJson(parseJson(String(field))) : JSON.stringify(field)
      return `"${name}":${json}`
    },
  )
  return `{${fields.join(',')}}`
}
