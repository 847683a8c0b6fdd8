/**
 * Decodes and encodes keys and values with registered schemas, in a record thread. Each request carries the schemas
 * that its caller may read. Only the parsed forms are kept between requests.
 */
import { setInt32 } from '../../../base/big-endian.ts'
import { utf8 } from '../../../base/bytes.ts'
import { RecentMap } from '../../../base/recent-map.ts'
import { parseJson } from '../../../base/json-value.ts'
import { StepBudget } from '../../../base/step-budget.ts'
import { schemaHeaderBytes, schemaIdAt } from '../../../protocol/core/record/schema-id.ts'
import { interpretedValidator } from '../host/json-interpreter.ts'
import { jsonTextOf, recordJson, type RecordJson } from '../host/record-json.ts'
import { type WriterSchema } from '../core/schema-codec.ts'
import { type ReadableValue } from '../../../app/operations/record-schemas.ts'
import { decodedValueCountMax } from '../../../app/web/records/shown-record.ts'
import {
  type EncodeResult,
  type RecordField,
  type ThreadCodecs,
  type ThreadSchemas,
} from '../../../app/web/records/thread-codecs.ts'

const parsed = new RecentMap<string, { readonly source: string; readonly codec: RecordJson }>(100)

export class SchemaCodecs implements ThreadCodecs {
  readonly missingIds = new Set<number>()
  decodedCount = 0
  readonly #schemas: ThreadSchemas
  /** The codec of each schema, or the reason why there is none. */
  readonly #codecs = new Map<number, RecordJson | string>()

  constructor(schemas: ThreadSchemas) {
    this.#schemas = schemas
  }

  readonly decode = (bytes: Uint8Array): ReadableValue | undefined => {
    const id = schemaIdAt(bytes) ?? 0
    if (id === 0) return undefined
    const { byId, mayLookUp } = this.#schemas
    if (mayLookUp && !byId.has(id)) this.missingIds.add(id)
    if ((byId.get(id) ?? null) === null) return undefined
    const codec = this.#codecOf(id)
    this.decodedCount += 1
    try {
      return typeof codec === 'string'
        ? undefined
        : { schemaId: id, ...codec.read(bytes, new StepBudget(decodedValueCountMax)) }
    } catch {
      return undefined // the bytes only happen to start with a schema ID
    }
  }

  encode(values: readonly RecordField[]): EncodeResult {
    const encoded: Uint8Array[] = []
    for (const { schemaId, json, message, side } of values) {
      const codec = this.#codecOf(schemaId)
      if (typeof codec === 'string') return { encoded, mismatch: codec }
      try {
        // The copy keeps a shared buffer from being cloned for every value.
        encoded.push(
          new Uint8Array(codec.write({ parsed: parseJson(json) }, message, false, side === 'key')),
        )
      } catch (cause) {
        return { encoded, mismatch: `does not match schema ${schemaId}: ${messageOf(cause)}` }
      }
    }
    return { encoded }
  }

  #codecOf(id: number): RecordJson | string {
    const codec = this.#codecs.get(id) ?? this.#parse(id)
    this.#codecs.set(id, codec)
    return codec
  }

  #parse(id: number): RecordJson | string {
    const { byId, logicalTypes } = this.#schemas
    const source = byId.get(id) ?? null
    if (source === null) return `names schema ${id}, which is not registered`
    const key = `${id} ${String(logicalTypes)}`
    const known = parsed.get(key)
    if (known?.source === source) return known.codec
    try {
      const writer = JSON.parse(source) as WriterSchema
      const plain = recordJson(id, writer, { logicalTypes })
      const codec =
        writer.schema.type === 'JSON' ? { ...plain, write: jsonWriter(id, writer) } : plain
      parsed.set(key, { source, codec })
      return codec
    } catch (cause) {
      return `names schema ${id}, which cannot be used: ${messageOf(cause)}`
    }
  }
}

/** Replaces the writer of `recordJson`, which generates code from the schema and so must not run in a node. */
function jsonWriter(id: number, writer: WriterSchema): RecordJson['write'] {
  let mismatchOf: ReturnType<typeof interpretedValidator> | undefined
  return (given) => {
    const json = jsonTextOf(given)
    mismatchOf ??= interpretedValidator(writer)
    const mismatch = mismatchOf(JSON.parse(json))
    if (mismatch !== undefined) throw new Error(mismatch)
    const bytes = utf8('\0'.repeat(schemaHeaderBytes) + json)
    setInt32(bytes, 1, id)
    return bytes
  }
}

function messageOf(cause: unknown): string {
  return cause instanceof Error ? cause.message : String(cause)
}
