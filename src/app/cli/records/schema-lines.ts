/**
 * Converts between JSON lines and records with registered schemas. `consume` prints such a value as JSON, together with
 * `valueSchemaId`. `produce` encodes a value with that schema ID, and an object without an ID with the latest schema of
 * the topic's subject. Keys are handled the same way.
 */
import { MalformedBytesError, textOf } from '../../../base/bytes.ts'
import { SchemaError } from '../../../base/step-budget.ts'
import {
  isObject,
  type Json,
  JsonNumber,
  type JsonObject,
  parseJson,
  printJson,
} from '../../../base/json-value.ts'
import { SluiceError, sluiceErrorOf } from '../../../client/errors.ts'
import {
  type ReadableValue,
  type RecordConverter,
  type Side,
  type TopicSchemas,
} from '../../operations/record-schemas.ts'
import {
  type EncodedFields,
  type PrintableRecord,
  type ReplacedFields,
} from '../../operations/json-record.ts'
import { type Shell } from '../shell.ts'
import { recordSchemas } from '../../../features/admin.ts'

export interface SchemaLinesDeps extends TopicSchemas {
  readonly shell: Pick<Shell, 'note'>
}

type Sides = Pick<PrintableRecord, Side>

const sides = ['key', 'value'] as const
/** A line that does not match has only strings, nulls or base64 as its key and value. */
const schemaHintPattern = /SchemaId"|"(key|value)"\s*:\s*(?![\s"n]|\{\s*"base64")/

export class SchemaLines {
  readonly #deps: SchemaLinesDeps
  readonly #records: RecordConverter
  readonly #latest = new Map<Side, Promise<number | undefined> | undefined>()
  #hasNotedProblem = false

  constructor(deps: SchemaLinesDeps, records: RecordConverter) {
    this.#deps = deps
    this.#records = records
  }

  /** Whether `loadSchemas` must be called before `decode`. */
  needsSchemas({ key, value }: Sides): boolean {
    return this.#records.needsLookup(key) || this.#records.needsLookup(value)
  }

  async loadSchemas({ key, value }: Sides): Promise<void> {
    for (const bytes of [key, value]) await this.#records.read(bytes)
    const { failure } = this.#records
    // @warning advice: The schema registry is unavailable, so `consume` prints the exact bytes of records.
    if (failure !== undefined && failure.code !== 'SCHEMA_REGISTRY_OFF')
      this.#deps.shell.note(`Records with schemas are printed as bytes: ${failure.message}`)
  }

  /** Returns undefined if no schema decodes the key or value. */
  decode(bytes: Uint8Array | undefined): ReadableValue | undefined {
    const readable = this.#records.readCached(bytes)
    const { firstProblem } = this.#records
    if (firstProblem !== undefined && !this.#hasNotedProblem) {
      this.#hasNotedProblem = true
      // @warning advice: A schema cannot decode a record, so `consume` prints its exact bytes.
      this.#deps.shell.note(
        `Records that their schema cannot decode are printed as bytes. The first: ${firstProblem}`,
      )
    }
    return readable
  }

  /** Returns undefined if neither the key nor the value can be decoded with a schema. */
  membersOf(record: Sides): ReplacedFields | undefined {
    const key = this.decode(record.key)
    const value = this.decode(record.value)
    if (key === undefined && value === undefined) return undefined
    return { key: key && membersOf('key', key), value: value && membersOf('value', value) }
  }

  /** A fast pre-check that is false for most lines that `encode` would leave unchanged. */
  mayEncode(line: Uint8Array): boolean {
    return schemaHintPattern.test(
      Buffer.from(line.buffer, line.byteOffset, line.length).toString('latin1'),
    )
  }

  /**
   * Encodes the key and value that have a schema, or returns the error of an invalid line. Rejects if the registry does
   * not respond.
   */
  async encode(line: Uint8Array): Promise<EncodedFields | SluiceError> {
    const fields = fieldsOf(line)
    const encoded: Partial<Record<Side, Uint8Array>> = {}
    for (const side of sides) {
      const [json, message] = [fields.get(side), fields.get(`${side}Message`)]
      try {
        const schemaId =
          json === undefined
            ? undefined
            : await this.#idFor(side, json, fields.get(`${side}SchemaId`))
        if (json === undefined || schemaId === undefined) continue
        const named = typeof message === 'string' && { message }
        const rawDecimals = fields.get(`${side}RawDecimals`) === true
        encoded[side] = await this.#records.write(
          {
            schemaId,
            json: printJson(json),
            rawDecimals,
            ...named,
          },
          side,
        )
      } catch (cause) {
        const error = sluiceErrorOf(cause, 'querying the schema registry')
        if (error.code !== 'INVALID_RECORD') throw error
        return new SluiceError(error.code, `the ${side}: ${error.message}`)
      }
    }
    return encoded
  }

  async #idFor(side: Side, json: Json, given: Json | undefined): Promise<number | undefined> {
    if (
      given instanceof JsonNumber &&
      /^\d{1,10}$/.test(given.text) &&
      Number(given.text) < 2 ** 31
    )
      return Number(given.text)
    if (given !== undefined)
      throw new SluiceError('INVALID_RECORD', `${side}SchemaId is not a valid schema ID`)
    const isBytes =
      json === null ||
      typeof json === 'string' ||
      (isObject(json) && json.size === 1 && json.has('base64'))
    if (isBytes) return undefined
    // If the topic has no schema, the line is rejected like any other invalid line.
    const latest =
      this.#latest.get(side) ?? recordSchemas?.latestId(this.#deps.client, this.#deps.topic, side)
    this.#latest.set(side, latest)
    return latest
  }
}

function membersOf(side: Side, { json, schemaId, message, rawDecimals }: ReadableValue): string {
  const named = message === undefined ? '' : `,"${side}Message":${JSON.stringify(message)}`
  const raw = rawDecimals === true ? `,"${side}RawDecimals":true` : ''
  return `${json},"${side}SchemaId":${schemaId}${named}${raw}`
}

/** Empty if the line is not a JSON object. `recordOfJson` reports that error. */
function fieldsOf(line: Uint8Array): JsonObject {
  try {
    const json = parseJson(textOf(line))
    return isObject(json) ? json : new Map()
  } catch (cause) {
    if (cause instanceof SchemaError || cause instanceof MalformedBytesError) return new Map()
    throw cause
  }
}
