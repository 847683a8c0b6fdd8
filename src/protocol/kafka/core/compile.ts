/**
 * Compiles the tables in `schemas/` into codecs: one set of closures per structure and version. No other code
 * interprets the tables. `codecs.ts` caches the results. The two functions that read and write a structure's untagged
 * fields are generated source. In a loop that all structures share, every property access and every codec call is
 * megamorphic. A generated function has a separate site for each field, so V8 builds the object in one step and inlines
 * the codecs. The source contains only field names from `schemas/`, never data from a request.
 */
import { MalformedBytesError } from '../../../base/bytes.ts'
import { type WireReader } from './reader.ts'
import {
  type Codec,
  nullOr,
  readLength,
  type ScalarCodecs,
  scalarCodecs,
  writeLength,
} from './scalars.ts'
import { type Field, type Fields, hasVersion, type ScalarName } from './schema.ts'
import { WireWriter } from './writer.ts'

interface TaggedMember {
  readonly name: string
  readonly codec: Codec<unknown>
  readonly tag: number
  readonly isStruct: boolean
}

/** The version to compile, and optional replacements for the scalar codecs. */
export interface CompileOptions {
  readonly version: number
  readonly isFlexible: boolean
  readonly scalars?: ScalarCodecs
}

const tagCountMax = 64

/** Compiles the codec of a structure for one version. */
export function compile(fields: Fields, options: CompileOptions): Codec<Struct> {
  const defaults: Struct = {}
  const layout: FieldLayout[] = []
  const tagged: TaggedMember[] = []
  const strings: string[] = []
  for (const [name, field] of Object.entries(fields)) {
    const row = rowOf(field)
    const codec = codecOf(field, options)
    defaults[name] = row.default === undefined ? codec.defaultValue : row.default
    const isInVersion = hasVersion(row.versions, options.version)
    const isInline = isInVersion && row.tag === undefined
    layout.push({ name, codec: isInline ? codec : undefined, defaultValue: defaults[name] })
    if (!isInVersion) continue
    if (!('versions' in field) && field[0] === 'string') strings.push(name)
    if (row.tag === undefined) continue
    const withDefault = { ...codec, defaultValue: defaults[name] }
    tagged.push({ name, codec: withDefault, tag: row.tag, isStruct: 'fields' in field })
  }
  tagged.sort((left, right) => left.tag - right.tag)
  let bytesMin = options.isFlexible ? 1 : 0
  for (const { codec } of layout) bytesMin += codec?.bytesMin ?? 0
  // Most structures are only read or only written.
  let readFields: ReturnType<typeof fieldReader> | undefined
  let writeFields: ReturnType<typeof fieldWriter> | undefined
  return {
    defaultValue: defaults,
    bytesMin,
    read(from) {
      const { items } = from
      const elementCount = items?.elementCount ?? 0
      readFields ??= fieldReader(layout)
      const struct = readFields(from)
      if (options.isFlexible) readTagged(from, tagged, struct)
      if (items !== undefined && items.elementCount > elementCount)
        for (const name of strings)
          items.addRepeatedName((struct[name] as string | null)?.length ?? 0, elementCount)
      return struct
    },
    write(to, struct) {
      writeFields ??= fieldWriter(layout)
      writeFields(to, struct)
      if (options.isFlexible) writeTagged(to, tagged, struct)
    },
  }
}

function rowOf(field: Field) {
  if (!('versions' in field)) return { versions: field[1], ...field[2] }
  return field
}

function codecOf(field: Field, options: CompileOptions): Codec<unknown> {
  const { nullable = 'none' } = rowOf(field)
  const isNullable = nullable !== 'none' && hasVersion(nullable, options.version)
  const form = { isCompact: options.isFlexible, isNullable }
  if ('each' in field) return listCodec(compile(field.each, options), form)
  if ('fields' in field) {
    const codec = compile(field.fields, options)
    return isNullable ? nullableCodec(codec) : codec
  }
  const [type] = field
  const scalars = options.scalars ?? scalarCodecs
  if (!type.startsWith('[]')) return scalars[type as ScalarName](form)
  const item = scalars[type.slice(2) as ScalarName]({ ...form, isNullable: false })
  const list = listCodec(item, form)
  if (type !== '[]int32') return list
  return {
    ...list,
    read(from) {
      const count = readLength(from, form.isCompact)
      return count < 0 ? nullOr(isNullable) : from.int32s(count)
    },
  }
}

function listCodec<T>(
  item: Codec<T>,
  { isCompact, isNullable }: { readonly isCompact: boolean; readonly isNullable: boolean },
): Codec<readonly T[] | null> {
  return {
    defaultValue: [],
    bytesMin: isCompact ? 1 : 4,
    read(from) {
      const count = readLength(from, isCompact)
      if (count < 0) return nullOr(isNullable)
      from.checkCount(count, item.bytesMin)
      if (count === 0) return []
      const list = [item.read(from)]
      for (let index = 1; index < count; index++) list.push(item.read(from))
      return list
    },
    write(to, list) {
      writeLength(to, isCompact, list === null && isNullable ? -1 : (list?.length ?? 0))
      if (list !== null) for (const value of list) item.write(to, value)
    },
  }
}

function nullableCodec(codec: Codec<Struct>): Codec<Struct | null> {
  return {
    defaultValue: codec.defaultValue,
    bytesMin: 1,
    // Kafka encodes null as 0 in a tagged field, and as -1 elsewhere.
    read: (from) => (from.int8() <= 0 ? null : codec.read(from)),
    write(to, struct) {
      to.int8(struct === null ? -1 : 1)
      if (struct !== null) codec.write(to, struct)
    },
  }
}

/** Skips the tagged fields of a structure that defines none. */
export function skipTagged(from: WireReader): void {
  readTagged(from, [], {})
}

function readTagged(from: WireReader, members: readonly TaggedMember[], struct: Struct): void {
  const count = from.uvarint()
  if (count === 0) return
  if (count > tagCountMax)
    throw new MalformedBytesError(`${count} tagged fields exceed the limit of ${tagCountMax}`)
  from.items?.add(count)
  for (let index = 0; index < count; index++) {
    const tag = from.uvarint()
    const length = from.uvarint()
    const end = from.at + length
    const member = members.find((known) => known.tag === tag)
    if (member === undefined) from.bytes(length)
    else struct[member.name] = member.codec.read(from)
    if (from.at !== end)
      throw new MalformedBytesError(
        `tagged field ${tag} does not match its declared length of ${length} bytes`,
      )
  }
}

function writeTagged(to: WireWriter, members: readonly TaggedMember[], struct: Struct): void {
  const present: TaggedMember[] = []
  for (const member of members)
    if (!isDefault(struct[member.name], member.codec.defaultValue)) present.push(member)
  if (present.length === 0) to.int8(0)
  else writePresent(to, present, struct)
}

function writePresent(to: WireWriter, present: readonly TaggedMember[], struct: Struct): void {
  to.uvarint(present.length)
  const nullStruct = present.find(({ name, isStruct }) => isStruct && struct[name] === null)
  for (const { tag, name, codec } of present) {
    if (tag === nullStruct?.tag) continue
    const value = WireWriter.forCopying(to.longStrings)
    codec.write(value, struct[name])
    to.uvarint(tag)
    to.uvarint(value.length)
    for (const part of value.finish()) to.bytes(part)
  }
  if (nullStruct !== undefined) writeTaggedNull(to, nullStruct.tag)
}

/**
 * Writes a null tagged structure so that two kinds of reader both decode it as null. Kafka's formatters ignore the
 * length and expect a varint of 0. Nodes below `metadata.version` 4 expect one negative byte. `80 00` with length 1
 * satisfies both, but leaves those nodes with an unread byte, so it must be the end of the message. Only the group
 * member record has such a field.
 */
function writeTaggedNull(to: WireWriter, tag: number): void {
  to.uvarint(tag)
  to.uvarint(1)
  to.bytes(Uint8Array.of(0x80, 0x00))
}

/** Returns true if the value equals the default, in which case a tagged field is omitted. */
function isDefault(value: unknown, defaults: unknown): boolean {
  if (value === undefined || value === defaults) return true
  if (value === null || defaults === null || typeof value !== 'object') return false
  if (value instanceof Uint8Array || Array.isArray(value)) return value.length === 0
  return Object.entries(defaults as Struct).every(([name, part]) =>
    isDefault((value as Struct)[name], part),
  )
}

type Struct = Record<string, unknown>

interface FieldLayout {
  readonly name: string
  /** Undefined if the field is tagged or is not in this version. */
  readonly codec: Codec<unknown> | undefined
  readonly defaultValue: unknown
}

/** The result has every field. One without a codec gets its default. */
function fieldReader(layout: readonly FieldLayout[]): (from: WireReader) => Struct {
  const properties = layout.map(({ name, codec }, index) => {
    const value = codec === undefined ? `default${index}` : `codec${index}.read(from)`
    return `${JSON.stringify(name)}: ${value}`
  })
  return generate(layout, `(from) => ({ ${properties.join(', ')} })`) as () => Struct
}

/** Writes the default for a field that is undefined. Consecutive integers share one reservation. */
function fieldWriter(layout: readonly FieldLayout[]): (to: WireWriter, struct: Struct) => void {
  const statements: string[] = []
  let filledBytes = 0
  for (const [index, { name, codec }] of layout.entries()) {
    if (codec === undefined) continue
    const value = `value === undefined ? default${index} : value`
    statements.push(`value = struct[${JSON.stringify(name)}]`)
    if (codec.put === undefined) {
      statements.push(`codec${index}.write(to, ${value})`)
      filledBytes = 0
      continue
    }
    if (filledBytes === 0)
      statements.push(
        `at = to.reserve(${leadingIntegerBytes(layout.slice(index))})`,
        'bytes = to.buffer',
      )
    statements.push(`codec${index}.put(bytes, at + ${filledBytes}, ${value})`)
    filledBytes += codec.bytesMin
  }
  return generate(
    layout,
    `(to, struct) => { let value, at, bytes; ${statements.join('; ')} }`,
  ) as () => void
}

function leadingIntegerBytes(layout: readonly FieldLayout[]): number {
  let bytes = 0
  for (const { codec } of layout) {
    if (codec !== undefined && codec.put === undefined) break
    bytes += codec?.bytesMin ?? 0
  }
  return bytes
}

/** Evaluates an expression in which `codecN` and `defaultN` refer to the field with index N. */
function generate(layout: readonly FieldLayout[], expression: string): unknown {
  const names = layout.flatMap((_, index) => [`codec${index}`, `default${index}`])
  const values = layout.flatMap(({ codec, defaultValue }) => [codec, defaultValue])
  // eslint-disable-next-line @typescript-eslint/no-implied-eval -- the source is built from the schema tables alone
  return Reflect.apply(new Function(...names, `return ${expression}`), undefined, values)
}
