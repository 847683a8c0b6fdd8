/**
 * Builds the function that reads a record of the writer's schema as a value of the reader's schema. A `DecoderModel`
 * says how values are represented: as JSON (`values.ts`) or as JavaScript values (the SDK).
 */
import { MalformedBytesError } from '../../../../base/bytes.ts'
import { SchemaError } from '../../../../base/step-budget.ts'
import { AvroInput } from './binary.ts'
import { defaultBytes } from './json-encoder.ts'
import { matchingBranch, matchingFields, namesResolve } from './resolution.ts'
import {
  AvroReadError,
  datumDecoder,
  type DatumDecoder,
  failing,
  readChoice,
  typeMismatch,
} from './scalar-decoder.ts'
import {
  type AvroField,
  type AvroRecord,
  type AvroType,
  type AvroUnion,
  isScalar,
} from './types.ts'

export type Decoder = (input: AvroInput) => unknown

/** One step of reading a record. `name` is the reader's field, or undefined if the result is dropped. */
export interface FieldStep {
  readonly name: string | undefined
  readonly decode: Decoder
}

/** All types that a model receives are the reader's. */
export interface DecoderModel {
  readonly logicalTypes: boolean
  /** Converts a datum to a value. Bytes are a view of the record. */
  readonly scalar: (type: AvroType, decodeDatum: DatumDecoder) => Decoder
  /** The steps must run in their order. There is exactly one for each field. */
  readonly record: (type: AvroRecord, steps: readonly FieldStep[]) => Decoder
  readonly branch: (type: AvroUnion, branch: AvroType, decode: Decoder) => Decoder
  readonly mapOf: (entries: readonly (readonly [string, unknown])[]) => unknown
  /** Wraps every decoder, to limit its cost. */
  readonly guard?: (decode: Decoder) => Decoder
}

/** The result reads one value, which must end with the input. It throws `SchemaError` with the path of the field. */
export function avroDecoder(reader: AvroType, writer: AvroType, model: DecoderModel): Decoder {
  const decode = new DecoderBuilder(model).decoderOf(reader, writer)
  return (input) => {
    try {
      const value = decode(input)
      if (input.remaining === 0) return value
      throw new MalformedBytesError('trailing bytes after the value')
    } catch (cause) {
      const error = readErrorOf(cause)
      if (!(error instanceof AvroReadError)) throw error
      const where = error.path.length === 0 ? 'the value' : error.path.join('.')
      throw new SchemaError(`${where} ${error.message}`)
    }
  }
}

/** The result reads one value from within a record. It throws `AvroReadError`, `MalformedBytesError` or `SchemaError`. */
export function avroPartDecoder(type: AvroType, model: DecoderModel): Decoder {
  return new DecoderBuilder(model).decoderOf(type, type)
}

class DecoderBuilder {
  readonly #model: DecoderModel
  readonly #decoders = new Map<AvroType, Map<AvroType, Decoder>>()

  constructor(model: DecoderModel) {
    this.#model = model
  }

  decoderOf(reader: AvroType, writer: AvroType): Decoder {
    const byWriter = this.#decoders.getOrInsertComputed(reader, () => new Map())
    const known = byWriter.get(writer)
    if (known !== undefined) return known
    const plain = this.#build(reader, writer)
    const decode = this.#model.guard?.(plain) ?? plain
    byWriter.set(writer, decode)
    return decode
  }

  #build(reader: AvroType, writer: AvroType): Decoder {
    const model = this.#model
    if (writer.type === 'union') {
      const branches = writer.branches.map((branch) =>
        reader === writer
          ? model.branch(writer, branch, this.decoderOf(branch, branch))
          : this.decoderOf(reader, branch),
      )
      return (input) => readChoice(branches, input)(input)
    }
    if (reader.type === 'union') {
      const branch = matchingBranch(reader.branches, writer)
      if (branch === undefined) return typeMismatch(reader, writer)
      return model.branch(reader, branch, this.decoderOf(branch, writer))
    }
    if (isScalar(reader, model.logicalTypes))
      return model.scalar(reader, datumDecoder(reader, writer))
    if ('of' in reader && 'of' in writer && reader.type === writer.type) {
      const decodeItem = this.decoderOf(reader.of, writer.of)
      return reader.type === 'array' ? arrayDecoder(decodeItem) : mapDecoder(decodeItem, model)
    }
    if (reader.type !== 'record' || writer.type !== 'record' || !namesResolve(reader, writer))
      return typeMismatch(reader, writer)
    // Built on first use, because a record can contain itself.
    let decode: Decoder | undefined
    return (input) => (decode ??= model.record(reader, this.#steps(reader, writer)))(input)
  }

  #steps(reader: AvroRecord, writer: AvroRecord): readonly FieldStep[] {
    const written = new Map(writer.fields.map((field) => [field.name, field]))
    const readersOf = new Map(writer.fields.map((field): [AvroField, AvroField[]] => [field, []]))
    const unwritten: FieldStep[] = []
    for (const field of reader.fields) {
      const namesake = written.get(field.name)
      const [match, second] = namesake === undefined ? matchingFields(field, written) : [namesake]
      if (match !== undefined && second === undefined) readersOf.get(match)?.push(field)
      else {
        const decode =
          match === undefined
            ? this.#defaultDecoder(field)
            : failing('matches two fields of the writer schema: remove an alias')
        unwritten.push({ name: field.name, decode: fieldDecoder(field.name, decode) })
      }
    }
    const steps = [...readersOf].flatMap(([source, fields]): FieldStep[] => {
      const skipField = fieldDecoder(source.name, (input) => skip(source.schema, input))
      if (fields.length === 0) return [{ name: undefined, decode: skipField }]
      return fields.map(({ name, schema }, index) => {
        const decode = fieldDecoder(name, this.decoderOf(schema, source.schema))
        // Through aliases, several fields can read the same bytes. Only the last one consumes them.
        return {
          name,
          decode: index === fields.length - 1 ? decode : (input) => decode(input.fork()),
        }
      })
    })
    return [...steps, ...unwritten]
  }

  /** Decodes the default for each record, so that records share no objects. */
  #defaultDecoder(field: AvroField): Decoder {
    if (field.default === undefined)
      return failing('is missing from the writer schema and has no default in the reader schema')
    const bytes = defaultBytes(field, this.#model.logicalTypes ? 'default' : 'raw-default')
    if (typeof bytes === 'string') return failing(bytes)
    const decode = this.decoderOf(field.schema, field.schema)
    return () => decode(new AvroInput(bytes))
  }
}

function fieldDecoder(name: string, decode: Decoder): Decoder {
  return (input) => {
    try {
      return decode(input)
    } catch (cause) {
      throw inside(name, cause)
    }
  }
}

function arrayDecoder(decodeItem: Decoder): Decoder {
  return (input) => {
    const items: unknown[] = []
    for (let count = input.blockCount(); count > 0; count = input.blockCount()) {
      try {
        for (; count > 0; count--) items.push(decodeItem(input))
      } catch (cause) {
        throw inside(items.length, cause)
      }
    }
    return items
  }
}

function mapDecoder(decodeItem: Decoder, { mapOf }: DecoderModel): Decoder {
  return (input) => {
    const entries: (readonly [string, unknown])[] = []
    for (let count = input.blockCount(); count > 0; count = input.blockCount())
      for (; count > 0; count--) {
        const key = input.string()
        try {
          entries.push([key, decodeItem(input)])
        } catch (cause) {
          throw inside(key, cause)
        }
      }
    return mapOf(entries)
  }
}

/** Passes a value that the reader has no field for. It does not have to be a value that the reader could represent. */
function skip(type: AvroType, input: AvroInput): null {
  if (type.type === 'union') skip(readChoice(type.branches, input), input)
  else if (type.type === 'record') for (const field of type.fields) skip(field.schema, input)
  else if ('of' in type) skipItems(type.type, type.of, input)
  else if (type.type === 'string' || type.type === 'bytes') input.bytes()
  else if (type.type === 'fixed') input.fixed(type.size)
  else if (type.type === 'float') input.float()
  else if (type.type === 'double') input.double()
  else if (type.type !== 'null') input.long()
  return null
}

function skipItems(container: 'array' | 'map', item: AvroType, input: AvroInput): void {
  for (let count = input.blockCount(); count > 0; count = input.blockCount())
    for (; count > 0; count--) {
      if (container === 'map') input.bytes()
      skip(item, input)
    }
}

function readErrorOf(cause: unknown): unknown {
  return cause instanceof MalformedBytesError
    ? new AvroReadError(`is malformed: ${cause.message}`)
    : cause
}

function inside(step: string | number, cause: unknown): unknown {
  const error = readErrorOf(cause)
  if (error instanceof AvroReadError) error.path.unshift(step)
  return error
}
