/**
 * Converts between Avro binary and JSON for the CLI and the console. The input is untrusted and can be decoded inside a
 * broker, so no code is generated from a schema and no count in a record is trusted.
 *
 * A long keeps all its digits. Bytes are a string of the code points 0 to 255, as in Avro's JSON encoding. A union is
 * printed as its bare value if that resolves to the same branch, and otherwise as `{"BRANCH": value}`. Both forms are
 * accepted as input.
 */
import { ByteReader, ByteWriter, MalformedBytesError, textOf, utf8 } from '../../../base/bytes.ts'
import { loneSurrogateMessage, isWellFormed } from '../../../base/well-formed.ts'
import { StepBudget, quoted, SchemaError, stepsOfName } from '../limits.ts'
import { isList, isObject, type Json, JsonNumber, formatJson } from '../json-value.ts'
import { isIntegerOf, notFinite } from './parse.ts'
import { type AvroRecord, type AvroType, branchName, formatType } from './types.ts'

/** Throws `SchemaError` or `MalformedBytesError`. */
export function avroToJson(schema: AvroType, bytes: Uint8Array, budget = new StepBudget()): Json {
  const reader = new ByteReader(bytes)
  const json = read(schema, reader, budget)
  if (reader.remaining > 0) throw new MalformedBytesError('trailing bytes after the value')
  return json
}

/** Throws `SchemaError` with the path of the invalid field. */
export function avroFromJson(schema: AvroType, json: Json): Uint8Array {
  const budget = new StepBudget()
  const mismatch = mismatchOf(schema, json, budget)
  if (mismatch !== undefined) throw new SchemaError(`value${mismatch}`)
  const writer = new ByteWriter()
  write(schema, json, { writer, budget })
  return writer.finish()
}

function read(schema: AvroType, reader: ByteReader, budget: StepBudget): Json {
  const inner = (type: AvroType): Json => budget.descend(() => read(type, reader, budget))
  const named = (name: string): string => {
    budget.spend(stepsOfName(name))
    return name
  }
  switch (schema.type) {
    case 'null':
      return null
    case 'boolean':
      return reader.uint8() !== 0
    case 'int':
    case 'long':
      return new JsonNumber(String(readLong(reader)))
    case 'float':
    case 'double':
      return readReal(reader.bytes(schema.type === 'float' ? 4 : 8))
    case 'string':
      return textOf(reader.bytes(reader.varint()))
    case 'bytes':
    case 'fixed': {
      const bytes = reader.bytes(schema.type === 'fixed' ? schema.size : reader.varint())
      return Array.from(bytes, (byte) => String.fromCharCode(byte)).join('')
    }
    case 'enum':
      return named(readChoice(schema.symbols, reader))
    case 'array':
      return readBlocks(reader, () => inner(schema.of))
    case 'map':
      return new Map(
        readBlocks(
          reader,
          () => [textOf(reader.bytes(reader.varint())), inner(schema.of)] as const,
        ),
      )
    case 'record':
      return new Map(schema.fields.map((field) => [named(field.name), inner(field.schema)]))
    case 'union': {
      const branch = readChoice(schema.branches, reader)
      const value = inner(branch)
      const isPlain = branchFor(schema.branches, value, budget)?.branch === branch
      return isPlain && !isWrapped(schema.branches, value)
        ? value
        : new Map([[named(branchName(branch)), value]])
    }
  }
}

function readChoice<T>(items: readonly T[], reader: ByteReader): T {
  const item = items[reader.varint()]
  if (item === undefined)
    throw new MalformedBytesError('an enum or union index that is out of range')
  return item
}

function readBlocks<T>(reader: ByteReader, item: () => T): T[] {
  const items: T[] = []
  for (let count = reader.varint(); count !== 0; count = reader.varint()) {
    if (count < 0) reader.varint() // skip the block's size in bytes
    for (let left = Math.abs(count); left > 0; left--) items.push(item())
  }
  return items
}

function readLong(reader: ByteReader): bigint {
  let zigzag = 0n
  for (let shift = 0n; shift < 70n; shift += 7n) {
    const byte = reader.uint8()
    zigzag |= BigInt(byte & 0x7f) << shift
    if (byte < 0x80) return (zigzag >> 1n) ^ -(zigzag & 1n)
  }
  throw new MalformedBytesError('a varint of more than 10 bytes')
}

function readReal(bytes: Uint8Array): Json {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  const exact = bytes.length === 4 ? view.getFloat32(0, true) : view.getFloat64(0, true)
  if (!Number.isFinite(exact)) return String(exact)
  const short = Number(exact.toPrecision(7)) // the float 0.1 would print as 0.10000000149011612
  return new JsonNumber(String(bytes.length === 4 && Math.fround(short) === exact ? short : exact))
}

/** Returns the path and the reason if a value does not match its schema, otherwise undefined. */
function mismatchOf(schema: AvroType, json: Json, budget: StepBudget): string | undefined {
  const inner = (step: string, type: AvroType, item: Json): string | undefined => {
    const mismatch = budget.descend(() => mismatchOf(type, item, budget))
    return mismatch === undefined ? undefined : `${step}${mismatch}`
  }
  if (schema.type === 'array' && isList(json))
    return first(json.entries(), ([index, item]) => inner(`[${index}]`, schema.of, item))
  if (schema.type === 'map' && isObject(json))
    return first(json, ([key, item]) =>
      isWellFormed(key)
        ? inner(`.${key}`, schema.of, item)
        : ` has a key that ${loneSurrogateMessage}`,
    )
  if (schema.type === 'record' && isObject(json)) {
    const names = new Set(schema.fields.map(({ name }) => name))
    const unknownField = [...json.keys()].find((key) => !names.has(key))
    if (unknownField !== undefined)
      return ` has ${quoted(unknownField)}, which is not a field of ${schema.name}`
    return first(valuesOf(schema, json), ([{ name, schema: type }, item]) =>
      item === undefined ? `.${name} is missing` : inner(`.${name}`, type, item),
    )
  }
  if (schema.type === 'union') {
    if (branchFor(schema.branches, json, budget) !== undefined) return undefined
    const [only, second] = schema.branches.filter(({ type }) => type !== 'null')
    if (only !== undefined && second === undefined) return inner('', only, json)
  }
  if (typeof json === 'string' && !isWellFormed(json)) return ` ${loneSurrogateMessage}`
  if (isScalarOf(schema, json)) return undefined
  const expected =
    schema.type === 'enum' ? schema.symbols.slice(0, 8).join(' or ') : formatType(schema)
  return ` is ${formatJson(json)}, but must be ${expected}`
}

function isScalarOf(schema: AvroType, json: Json): boolean {
  const isBytes = (text: Json): text is string =>
    typeof text === 'string' && !/[^\0-\xff]/.test(text)
  switch (schema.type) {
    case 'null':
      return json === null
    case 'boolean':
    case 'string':
      return typeof json === schema.type
    case 'int':
    case 'long':
      return isIntegerOf(schema.type, json)
    case 'float':
    case 'double':
      if (!(json instanceof JsonNumber)) return typeof json === 'string' && notFinite.test(json)
      // A number that is too large would be written as Infinity.
      return Number.isFinite(
        schema.type === 'float' ? Math.fround(Number(json.text)) : Number(json.text),
      )
    case 'bytes':
      return isBytes(json)
    case 'fixed':
      return isBytes(json) && json.length === schema.size
    case 'enum':
      return schema.symbols.some((symbol) => symbol === json)
    default:
      return false
  }
}

function first<T>(items: Iterable<T>, find: (item: T) => string | undefined): string | undefined {
  for (const item of items) {
    const found = find(item)
    if (found !== undefined) return found
  }
  return undefined
}

/** Pairs each field with its value, or else with its default. */
function valuesOf(
  { fields }: AvroRecord,
  json: ReadonlyMap<string, Json>,
): readonly (readonly [AvroRecord['fields'][number], Json | undefined])[] {
  return fields.map((field) => [field, json.has(field.name) ? json.get(field.name) : field.default])
}

function isWrapped(branches: readonly AvroType[], json: Json): boolean {
  return isObject(json) && json.size === 1 && branches.some((one) => json.has(branchName(one)))
}

/** Selects the branch that the value names, or else the first branch that it matches. */
function branchFor(
  branches: readonly AvroType[],
  json: Json,
  budget: StepBudget,
): { readonly branch: AvroType; readonly value: Json } | undefined {
  const named = branches.flatMap((branch) => {
    const value = isObject(json) && json.size === 1 ? json.get(branchName(branch)) : undefined
    return value === undefined ? [] : [{ branch, value }]
  })
  return [...named, ...branches.map((branch) => ({ branch, value: json }))].find(
    ({ branch, value }) => budget.descend(() => mismatchOf(branch, value, budget)) === undefined,
  )
}

/** Writes a value that `mismatchOf` has accepted. */
function write(
  schema: AvroType,
  json: Json,
  output: { writer: ByteWriter; budget: StepBudget },
): void {
  const { writer, budget } = output
  if (schema.type === 'union') {
    const found = branchFor(schema.branches, json, budget)
    if (found === undefined) return
    writer.varint(schema.branches.indexOf(found.branch))
    write(found.branch, found.value, output)
  } else if (schema.type === 'record' && isObject(json)) {
    for (const [field, item] of valuesOf(schema, json)) write(field.schema, item ?? null, output)
  } else if ('of' in schema && (isList(json) || isObject(json))) {
    const entries = [...json.entries()]
    if (entries.length > 0) writer.varint(entries.length)
    for (const [key, item] of entries) {
      if (typeof key === 'string') writeScalar({ type: 'string' }, key, writer)
      write(schema.of, item, output)
    }
    writer.varint(0)
  } else writeScalar(schema, json, writer)
}

function writeScalar(schema: AvroType, json: Json, writer: ByteWriter): void {
  const text = json instanceof JsonNumber ? json.text : typeof json === 'string' ? json : ''
  const { type } = schema
  if (type === 'boolean') writer.uint8(json === true ? 1 : 0)
  else if (type === 'enum') writer.varint(schema.symbols.indexOf(text))
  else if (type === 'int' || type === 'long') {
    const integer = BigInt(text)
    let zigzag = (integer << 1n) ^ (integer >> 63n)
    for (; zigzag >= 0x80n; zigzag >>= 7n) writer.uint8(Number(zigzag & 0x7fn) | 0x80)
    writer.uint8(Number(zigzag))
  } else if (type === 'float' || type === 'double') {
    const view = new DataView(new ArrayBuffer(type === 'float' ? 4 : 8))
    if (type === 'float') view.setFloat32(0, Number(text), true)
    else view.setFloat64(0, Number(text), true)
    writer.bytes(new Uint8Array(view.buffer))
  } else if (type !== 'null') {
    const bytes = type === 'string' ? utf8(text) : Uint8Array.from(text, (one) => one.charCodeAt(0))
    if (type !== 'fixed') writer.varint(bytes.length)
    writer.bytes(bytes)
  }
}
