/**
 * Converts records of any registered schema to and from JSON text, for the CLI and the console. Reading generates no
 * code from the schema, so it is safe inside a node. Protobuf uses its canonical JSON mapping, with the field names of
 * the .proto file.
 */
import { concatBytes, textOf, utf8 } from '../../../base/bytes.ts'
import { setInt32 } from '../../../base/big-endian.ts'
import { parseAvro } from '../core/avro/parse.ts'
import { avroJson } from '../core/avro/values.ts'
import { StepBudget } from '../../../base/step-budget.ts'
import { schemaHeaderBytes } from '../../../protocol/core/record/schema-id.ts'
import { type Json, parseJson, printJson } from '../../../base/json-value.ts'
import { Slab } from '../../../base/slab.ts'
import { type WriterSchema } from '../core/schema-codec.ts'
import { jsonValidator } from './json-codec.ts'
import { formatMismatch } from './mismatch.ts'
import { chargeProtobufCost } from './protobuf/protobuf-cost.ts'
import { indexWriter, messageOfRecord } from './protobuf/protobuf-indexes.ts'
import { checkPropertyNames, protobufFromJson, protobufToJson } from './protobuf/protobuf-json.ts'
import { messageIn, writerFile } from './protobuf/protobuf-library.ts'
import { wireMismatch } from './protobuf/protobuf-wire-check.ts'

/** JSON that the caller has parsed already. */
export interface ParsedJson {
  readonly parsed: Json
}

/** Both functions throw an error that describes the mismatch. */
export interface RecordJson {
  /**
   * Decodes a key or value, including its header, to one line of JSON. `message` is set for a Protobuf message that is
   * not the first in its file. `budget` limits the number of values that are built.
   */
  readonly read: (
    bytes: Uint8Array,
    budget?: StepBudget,
  ) => { readonly json: string; readonly message?: string; readonly rawDecimals?: boolean }
  /** Takes what `read` returned. `rawDecimals` allows the bytes of an Avro decimal to look like a number. */
  readonly write: (
    json: string | ParsedJson,
    message: string | undefined,
    rawDecimals?: boolean,
    isKey?: boolean,
  ) => Uint8Array
}

export interface RecordJsonOptions {
  /** Decimals are numbers, and dates, times, timestamps and UUIDs are strings. Default false. */
  readonly logicalTypes?: boolean | undefined
}

const slab = new Slab()

/** Throws if the schema is invalid. */
export function recordJson(
  id: number,
  writer: WriterSchema,
  options: RecordJsonOptions = {},
): RecordJson {
  const { read, write } = { AVRO: avroRecordJson, JSON: plainJson, PROTOBUF: protobufJson }[
    writer.schema.type
  ](writer, options)
  return {
    read,
    write: (json, message, rawDecimals, isKey) => {
      const body = write(json, message, rawDecimals, isKey)
      const bytes = slab.take(schemaHeaderBytes + body.length)
      setInt32(bytes, 1, id)
      bytes.set(body, schemaHeaderBytes)
      return bytes
    },
  }
}

export function jsonTextOf(json: string | ParsedJson): string {
  return typeof json === 'string' ? json : printJson(json.parsed)
}

function avroRecordJson({ schema, imports }: WriterSchema, options: RecordJsonOptions): RecordJson {
  const type = parseAvro({ text: schema.text, imports }, { budget: new StepBudget(), isNew: false })
  const { read, write } = avroJson(type, options.logicalTypes === true)
  return {
    read: (bytes, budget) => {
      const { json, rawDecimals } = read(bytes.subarray(schemaHeaderBytes), budget)
      return rawDecimals ? { json: printJson(json), rawDecimals } : { json: printJson(json) }
    },
    write: (json, _, rawDecimals) =>
      write(typeof json === 'string' ? parseJson(json) : json.parsed, rawDecimals),
  }
}

function plainJson({ schema, imports }: WriterSchema): RecordJson {
  let check: ReturnType<typeof jsonValidator> | undefined
  return {
    read: (bytes, budget) => ({
      json: printJson(parseJson(textOf(bytes.subarray(schemaHeaderBytes)), budget)),
    }),
    write: (given) => {
      const json = jsonTextOf(given)
      check ??= jsonValidator(schema.text, { imports })
      const mismatch = check(JSON.parse(json))
      if (mismatch !== undefined) throw new Error(mismatch)
      return utf8(json)
    },
  }
}

function protobufJson(writer: WriterSchema, options: RecordJsonOptions): RecordJson {
  const linked = writerFile(writer)
  const { file, types: registry } = linked
  checkPropertyNames(registry)
  return {
    read: (bytes, budget) => {
      const { message, at } = messageOfRecord(file, bytes)
      const body = bytes.subarray(at)
      if (budget !== undefined) chargeProtobufCost(message, body, { registry, budget })
      const mismatch = wireMismatch({ reader: message, writer: message }, body)
      if (mismatch !== undefined) throw new Error(formatMismatch(mismatch))
      const json = protobufToJson(message, body, {
        registry,
        showsLogicalTypes: options.logicalTypes === true,
      })
      return message === file.messages[0] ? { json } : { json, message: message.typeName }
    },
    write: (json, name, _, isKey = false) => {
      const message = messageIn(linked, name)
      const body = protobufFromJson(message, jsonTextOf(json), registry)
      return concatBytes([indexWriter(message)(body, !isKey), body])
    },
  }
}
