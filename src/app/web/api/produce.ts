/** The endpoint that writes records. A key or value with a schema ID is JSON text, which is encoded with that schema. */
import { utf8 } from '../../../base/bytes.ts'
import { counted } from '../../../base/counted.ts'
import { type RecordHeader } from '../../../protocol/core/record/batch-writer.ts'
import { parseJson, printJson } from '../../../base/json-value.ts'
import { schemaIdAt, subjectOf } from '../../../protocol/core/record/schema-id.ts'
import { commandLine, shellWord } from '../../../base/command-line.ts'
import { type EndpointRequest } from '../../../protocol/http/core/endpoints.ts'
import { type PlainRecord } from '../../../protocol/grpc/messages.ts'
import { publish } from '../../../protocol/grpc/pubsub/publish.ts'
import { SluiceError } from '../../../client/errors.ts'
import { sleep } from '../../../runtime/sleep.ts'
import { type EncodedFields, recordOfJson } from '../../operations/json-record.ts'
import { type ClusterAccess } from '../cluster-access.ts'
import { Scanner } from '../scanner.ts'
import { requirePermission } from '../status/visible-status.ts'
import { topicOf, unwrap } from '../visible-topics.ts'
import { type EndpointCall, type PlannedChange } from './handlers.ts'
import { lookUpSchema } from '../records/record-matcher.ts'

type ProduceRequest = EndpointRequest<'POST /topics/{topic}/records'>
type NewRecords = ProduceRequest['records']

/** The equivalent CLI command includes the records up to this length. Longer input is referred to as a file. */
const inlineLengthMax = 2000
const recordsPerTurn = 2000
const schemaCountMax = 20
const sides = ['key', 'value'] as const

export async function planProduce({
  access,
  name,
  input,
  request,
}: EndpointCall<'POST /topics/{topic}/records'>): Promise<PlannedChange> {
  const { records } = input
  const { partitions } = await topicOf(access, name)
  await requirePermission(access, 'write', 'topic', [name])
  const outOfRange = records.find(({ partition = 0 }) => partition >= partitions.length)
  if (outOfRange !== undefined || records.length === 0) {
    const message = `Topic ${name} has partitions 0 to ${partitions.length - 1}, not ${outOfRange?.partition ?? ''}.`
    throw new SluiceError(
      'INVALID_ARGUMENT',
      outOfRange === undefined ? 'Specify at least one record.' : message,
    )
  }
  const encoded = await encodeFields(access, input, invalidRecord)
  const { plain, lines } = await parseRecords(access, records, encoded)
  const isInline = lines.length === records.length
  const produce = commandLine('produce', isInline ? [name] : [name, 'records.jsonl'], {
    format: 'json',
    'logical-types': encoded.size > 0 && input.logicalTypes,
  })
  // Only a dry run is read before the write, so other requests do not wait for the registry.
  const warnings = request.query.has('dryRun') ? await schemaWarnings(access, name, plain) : []
  return {
    summary: `Writes ${counted(records.length, 'record')} to ${name}.`,
    command: isInline ? `printf '%s\\n' ${lines.map(shellWord).join(' ')} | ${produce}` : produce,
    ...(warnings.length > 0 && { warnings }),
    run: async () => ({ records: await write(access, name, records, plain) }),
  }
}

/** Encodes the keys and values that have a schema ID. Returns them by the index of their record. */
export async function encodeFields(
  access: ClusterAccess,
  { records, logicalTypes = false }: ProduceRequest,
  errorOf: (index: number, reason: string) => SluiceError,
): Promise<ReadonlyMap<number, EncodedFields>> {
  const values = []
  for (const [index, record] of records.entries())
    for (const side of sides) {
      const [json, schemaId, message] = [
        record[side],
        record[`${side}SchemaId`],
        record[`${side}Message`],
      ]
      if (schemaId === undefined && message === undefined) continue
      if (schemaId === undefined || typeof json !== 'string')
        throw errorOf(
          index,
          `to use a schema, set ${side}SchemaId, and ${side} to a string that contains JSON`,
        )
      values.push({ index, side, schemaId, json, ...(message !== undefined && { message }) })
    }
  const fields = new Map<number, EncodedFields>()
  if (values.length === 0) return fields
  const ids = new Set(values.map(({ schemaId }) => schemaId))
  if (ids.size > schemaCountMax)
    throw new SluiceError(
      'INVALID_ARGUMENT',
      `The records use ${ids.size} schemas. Send at most ${schemaCountMax} in one request.`,
    )
  const byId = new Map<number, string>()
  for (const id of ids) byId.set(id, unwrap(await lookUpSchema(access, id)).source)
  const { encoded, mismatch = '' } = await access.shared
    .service(Scanner)
    .encode({ schemas: { byId, mayLookUp: false, logicalTypes }, values })
  for (const [at, { index, side }] of values.entries()) {
    const bytes = encoded[at]
    if (bytes === undefined) throw errorOf(index, `the ${side} ${mismatch}`)
    fields.set(index, { ...fields.get(index), [side]: bytes })
  }
  return fields
}

function invalidRecord(index: number, reason: string): SluiceError {
  return new SluiceError('INVALID_RECORD', `records[${index}]: ${reason}`)
}

// @warning requested: The preview of a record in the console says that its chosen format bypasses the topic's schema.
/** Warns of keys and values that the consumers of a topic with a schema cannot deserialize. */
async function schemaWarnings(
  access: ClusterAccess,
  topic: string,
  records: readonly PlainRecord[],
): Promise<readonly string[]> {
  // @warning none: Part of the warning above.
  const warnings = sides.map(async (side) => {
    const isRaw = records.some((record) => {
      const bytes = record[`${side}Bytes`]
      return bytes !== undefined && schemaIdAt(bytes) === undefined
    })
    const subject = subjectOf(topic, side)
    // An unavailable registry must not prevent the write.
    const hasSubject =
      isRaw && (await access.shared.hooks.schemas?.hasSubject(access, subject).catch(() => false))
    return hasSubject === true
      ? `The ${side} has no schema ID, but the topic has the subject ${subject}. Consumers that use the schema will fail on this record.`
      : []
  })
  return (await Promise.all(warnings)).flat()
}

/**
 * Returns the records to publish, and the JSON lines of those that fit in a command. Yields to the event loop
 * periodically.
 */
async function parseRecords(
  { shared }: ClusterAccess,
  records: NewRecords,
  encoded: ReadonlyMap<number, EncodedFields>,
): Promise<{ readonly plain: readonly PlainRecord[]; readonly lines: readonly string[] }> {
  const plain: PlainRecord[] = []
  const lines: string[] = []
  let length = 0
  for (const [index, record] of records.entries()) {
    if (index % recordsPerTurn === recordsPerTurn - 1) await sleep(shared.started.ports.clock, 0)
    const line = JSON.stringify({ ...record, readableKey: undefined, readableValue: undefined })
    const fields = encoded.get(index)
    plain.push(plainRecordOf(line, index, fields ?? {}))
    length += line.length
    if (length <= inlineLengthMax)
      lines.push(fields === undefined ? line : commandInput(line, fields))
  }
  return { plain, lines }
}

/** The CLI takes a key or value with a schema as JSON, not as a string that contains JSON. */
function commandInput(line: string, encoded: EncodedFields): string {
  const fields = Object.entries(JSON.parse(line) as Record<string, unknown>).map(
    ([name, field]) => {
      const json = name in encoded ? printJson(parseJson(String(field))) : JSON.stringify(field)
      return `"${name}":${json}`
    },
  )
  return `{${fields.join(',')}}`
}

function plainRecordOf(line: string, index: number, encoded: EncodedFields): PlainRecord {
  const bufferOf = (bytes: Uint8Array): Buffer =>
    Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
  try {
    const { key, value, headers, timestampMs } = recordOfJson(utf8(line), encoded)
    return {
      ...(key && { keyBytes: bufferOf(key) }),
      ...(value && { valueBytes: bufferOf(value) }),
      headers: (headers as readonly RecordHeader[]).map(({ name, value: bytes }) => ({
        name,
        ...(bytes && { valueBytes: bufferOf(bytes) }),
      })),
      ...(timestampMs !== undefined && { timestampMs }),
    }
  } catch (cause) {
    if (!(cause instanceof SluiceError)) throw cause
    throw new SluiceError(cause.code, `records[${index}]: ${cause.message}`)
  }
}

/**
 * Writes through the Publish/Subscribe API. Its requests name at most one partition, so records are grouped by
 * partition.
 */
async function write(
  access: ClusterAccess,
  topic: string,
  requested: NewRecords,
  plain: readonly PlainRecord[],
): Promise<readonly { readonly partition: number; readonly offset: number }[]> {
  const results: { readonly partition: number; readonly offset: number }[] = []
  const byPartition = new Map<number | undefined, number[]>()
  for (const [index, { partition }] of requested.entries()) {
    byPartition.getOrInsert(partition, []).push(index)
  }
  for (const [partition, indexes] of byPartition) {
    const records = indexes.flatMap((index) => plain[index] ?? [])
    const request = {
      topic,
      records,
      acks: 'ACKS_ALL',
      ...(partition !== undefined && { partition }),
    } as const
    const { records: written = [] } = unwrap(
      await publish(access.shared.leaders, request, access.context()),
    )
    for (const [at, index] of indexes.entries())
      results[index] = { partition: written[at]?.partition ?? 0, offset: written[at]?.offset ?? 0 }
  }
  return results
}
