/**
 * The Avro codec of the SDK. It runs the encoder and decoder of `features/schemas/core/avro`, which the CLI and the console also
 * use, on JavaScript values (`avro-values.ts`).
 */
import { isDate } from '../../../base/builtin-types.ts'
import { AvroInput, AvroOutput, hasLengthPrefix, withLengthPrefix } from '../core/avro/binary.ts'
import { avroDecoder } from '../core/avro/decoder.ts'
import { type AvroMismatch, encodersFor } from '../core/avro/encoder.ts'
import { avroForms } from '../core/avro/forms.ts'
import { formatLogicalType } from '../core/avro/logical-types.ts'
import { parseAvro } from '../core/avro/parse.ts'
import { type AvroType, formatType } from '../core/avro/types.ts'
import { type SchemaSource } from '../core/format.ts'
import { StepBudget } from '../../../base/step-budget.ts'
import { schemaHeaderBytes } from '../../../protocol/core/record/schema-id.ts'
import { type SchemaCodec, type SchemaFile } from '../core/schema-codec.ts'
import { type AvroValueOptions, valueDecoderModel, valueEncoderModel } from './avro-values.ts'
import { formatMismatch, mismatchOf } from './mismatch.ts'
import { RecordMemory } from './record-memory.ts'

interface AvroCodecOptions extends AvroValueOptions {
  /** The texts of the referenced schemas, by the full name of the type that each defines. */
  readonly imports: ReadonlyMap<string, string>
  /** A value of the schema `"bytes"` has no length prefix. */
  readonly rawBytes: boolean
}

/** A record that outgrows its block is copied, so a block that has less space than this is not used. */
const spareBytesMin = 1024

/** Throws if the schema is invalid. */
export function avroCodec<T>(text: string, options: AvroCodecOptions): SchemaCodec<T> {
  const ordered = new Map<string, SchemaFile>()
  const file = fileOf(text, new Map(options.imports), ordered)
  const type = parsed({ text, imports: [...ordered].map(([name, one]) => ({ ...one, name })) })
  return {
    type: 'AVRO',
    file,
    write: writerOf(type, options),
    readerFor: (writer) => {
      const written = writer && parsed({ text: writer.schema.text, imports: writer.imports })
      return readerOf(type, written ?? type, options) as (bytes: Uint8Array) => T
    },
  }
}

/** Names and defaults are not validated, because a schema may come from a registry that accepts more. */
function parsed(source: SchemaSource): AvroType {
  return parseAvro(source, { budget: new StepBudget(), isNew: false })
}

/** Links a schema to the imports that it names. Moves each from `unread` to `ordered`, after its own imports. */
function fileOf(
  text: string,
  unread: Map<string, string>,
  ordered: Map<string, SchemaFile>,
): SchemaFile {
  const form = avroForms(text).plain
  const names = [...ordered.keys(), ...unread.keys()].filter((name) =>
    form.replaceAll(`"name":${JSON.stringify(name)}`, '').includes(JSON.stringify(name)),
  )
  const imports = names.sort().flatMap((name) => {
    const source = unread.get(name)
    unread.delete(name)
    if (source !== undefined) ordered.set(name, fileOf(source, unread, ordered))
    const file = ordered.get(name)
    return file === undefined ? [] : [{ ...file, name }]
  })
  return { text, imports }
}

function writerOf(type: AvroType, options: AvroCodecOptions): SchemaCodec<unknown>['write'] {
  const encode = encodersFor(valueEncoderModel(options))(type)
  const isRaw = options.rawBytes && type.type === 'bytes'
  const memory = new RecordMemory()
  const output = new AvroOutput()
  return (value, id) => {
    memory.reserve(spareBytesMin)
    output.block = memory.block
    output.at = memory.at
    let mismatch: AvroMismatch | undefined
    try {
      mismatch = encode(value, output)
    } catch (cause) {
      if (!(cause instanceof RangeError) || !cause.message.includes('call stack')) throw cause
      throw new Error('the value is circular or nested too deeply', { cause })
    }
    if (mismatch !== undefined) throw new Error(describe(mismatch, options))
    if (output.block === memory.block && !isRaw) return memory.take(output.at, id)
    const encoded = output.written().subarray(memory.at)
    const body = isRaw ? new AvroInput(encoded).bytes() : encoded
    memory.reserve(body.length)
    memory.block.set(body, memory.at)
    return memory.take(memory.at + body.length, id)
  }
}

function readerOf(
  reader: AvroType,
  writer: AvroType,
  options: AvroCodecOptions,
): (bytes: Uint8Array) => unknown {
  const decode = avroDecoder(reader, writer, valueDecoderModel(options))
  if (writer.type !== 'bytes') return (bytes) => decode(new AvroInput(bytes, schemaHeaderBytes))
  return (bytes) => {
    const body = bytes.subarray(schemaHeaderBytes)
    if (options.rawBytes) return decode(new AvroInput(withLengthPrefix(body)))
    if (hasLengthPrefix(body)) return decode(new AvroInput(body))
    throw new Error(
      'the value has no length prefix, as Confluent’s serializers write "bytes": read it with serde.avro(schema, { rawBytes: true })',
    )
  }
}

function describe({ path, value, type, problem }: AvroMismatch, options: AvroValueOptions): string {
  const isLogical = type.logical !== undefined && options.logicalTypes
  const hint =
    type.logical !== undefined && !isLogical && (typeof value === 'string' || isDate(value))
      ? `: to write a ${type.logical.kind} in this form, use serde.avro(schema, { logicalTypes: true })`
      : ''
  const expected = isLogical
    ? `${typeof value === 'string' ? '' : 'a string: '}${formatLogicalType(type.logical)}`
    : expectedOf(type, options)
  return formatMismatch({
    path: path.map((step) => `.${step}`).join(''),
    problem: problem ?? `${mismatchOf(value, expected).problem}${hint}`,
  })
}

function expectedOf(type: AvroType, { isBig }: AvroValueOptions): string {
  switch (type.type) {
    case 'long':
      return `"long" (${isBig ? 'a bigint of 64 bits' : "a safe integer, or a bigint with { longs: 'bigint' }"})`
    case 'float':
      return '"float" (at most 3.4e38)'
    case 'map':
      return 'a map (a plain object)'
    case 'enum':
      return type.symbols.slice(0, 8).join(' or ')
    case 'fixed':
      return `${type.size} bytes`
    case 'union':
    case 'record':
      return formatType(type)
    default:
      return `"${type.type}"`
  }
}
