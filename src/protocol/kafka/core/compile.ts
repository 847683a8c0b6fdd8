/**
 * Compiles the tables in `schemas/` into codecs: one per structure and version. No other code interprets the tables.
 * `codecs.ts` caches the results. The functions that read and write a structure or a list are generated source. In code
 * that all structures share, every property access and every codec call is megamorphic. A generated function has a
 * separate site for each field, so V8 builds the object in one step and inlines the codecs. The source contains only
 * field names from `schemas/`, never data from a request.
 */
import { MalformedBytesError } from '../../../base/bytes.ts'
import { type WireReader } from './reader.ts'
import {
  type Codec,
  type LengthForm,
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
  readonly defaultValue: unknown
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
    const isStruct = 'fields' in field
    tagged.push({ name, codec, defaultValue: defaults[name], tag: row.tag, isStruct })
  }
  tagged.sort((left, right) => left.tag - right.tag)
  let bytesMin = options.isFlexible ? 1 : 0
  for (const { codec } of layout) bytesMin += codec?.bytesMin ?? 0
  const struct = { layout, strings, tagged: options.isFlexible ? tagged : undefined }
  return lazyCodec({
    defaultValue: defaults,
    bytesMin,
    reader: () => structReader(struct),
    writer: () => structWriter(struct),
  })
}

/** Generates each function on first use, because most structures are only read or only written. */
function lazyCodec<T>(
  parts: Pick<Codec<T>, 'defaultValue' | 'bytesMin'> & {
    readonly reader: () => unknown
    readonly writer: () => unknown
  },
): Codec<T> {
  let read: unknown
  let write: unknown
  return {
    defaultValue: parts.defaultValue,
    bytesMin: parts.bytesMin,
    get read() {
      return (read ??= parts.reader()) as Codec<T>['read']
    },
    get write() {
      return (write ??= parts.writer()) as Codec<T>['write']
    },
  }
}

/** `write` is declared as a method only for its variance. It does not use `this`. */
function writerOf(codec: { readonly write: unknown }): unknown {
  return codec.write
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
  return listCodec(item, form, type === '[]int32')
}

function listCodec(
  item: Codec<unknown>,
  { isCompact, isNullable }: LengthForm,
  isInt32 = false,
): Codec<unknown> {
  const readItems = isInt32
    ? 'return from.int32s(count)'
    : `from.checkCount(count, ${item.bytesMin})
      if (count === 0) return []
      const list = [read(from)]
      for (let index = 1; index < count; index++) list.push(read(from))
      return list`
  return lazyCodec<unknown>({
    defaultValue: [],
    bytesMin: isCompact ? 1 : 4,
    reader: () =>
      generate(
        { read: item.read, readLength, nullOr },
        `(from) => {
          const count = readLength(from, ${isCompact})
          if (count < 0) return nullOr(${isNullable})
          ${readItems}
        }`,
      ),
    writer: () =>
      generate(
        { write: writerOf(item), writeLength },
        `(to, list) => {
          writeLength(to, ${isCompact}, list === null ? ${isNullable ? -1 : 0} : list.length)
          if (list !== null) for (const item of list) write(to, item)
        }`,
      ),
  })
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
  const count = from.uvarint()
  if (count > 0) readTagged(from, count, [], {})
}

function readTagged(
  from: WireReader,
  count: number,
  members: readonly TaggedMember[],
  struct: Struct,
): void {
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
  const present = members.filter(({ name, defaultValue }) => !isDefault(struct[name], defaultValue))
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

interface StructLayout {
  readonly layout: readonly FieldLayout[]
  /** The names of the string fields. */
  readonly strings: readonly string[]
  /** Undefined if the version is not flexible. */
  readonly tagged: readonly TaggedMember[] | undefined
}

/** The result has every field. One without a codec gets its default. */
function structReader({ layout, strings, tagged }: StructLayout): unknown {
  const scope: Struct = { tagged, readTagged }
  const properties = layout.map(({ name, codec, defaultValue }, index) => {
    scope[`field${index}`] = codec === undefined ? defaultValue : codec.read
    return `${JSON.stringify(name)}: field${index}${codec === undefined ? '' : '(from)'}`
  })
  const statements = [`const struct = { ${properties.join(', ')} }`]
  if (tagged !== undefined)
    statements.push(
      'const count = from.uvarint()',
      'if (count > 0) readTagged(from, count, tagged, struct)',
    )
  if (strings.length > 0) {
    const counted = strings.map(
      (name) => `items.addRepeatedName(struct[${JSON.stringify(name)}]?.length ?? 0, before)`,
    )
    statements.unshift('const { items } = from', 'const before = items?.elementCount ?? 0')
    statements.push(`if (items?.elementCount > before) { ${counted.join('; ')} }`)
  }
  return generate(scope, `(from) => { ${statements.join('; ')}; return struct }`)
}

/** Writes the default for a field that is undefined. Consecutive integers share one reservation. */
function structWriter({ layout, tagged }: StructLayout): unknown {
  const scope: Struct = { tagged, writeTagged, isDefault }
  const statements: string[] = []
  let filledBytes = 0
  for (const [index, { name, codec, defaultValue }] of layout.entries()) {
    scope[`default${index}`] = defaultValue
    if (codec === undefined) continue
    scope[`write${index}`] = codec.put ?? writerOf(codec)
    const value = `value === undefined ? default${index} : value`
    statements.push(`value = struct[${JSON.stringify(name)}]`)
    if (codec.put === undefined) {
      statements.push(`write${index}(to, ${value})`)
      filledBytes = 0
      continue
    }
    if (filledBytes === 0)
      statements.push(
        `at = to.reserve(${leadingIntegerBytes(layout.slice(index))})`,
        'bytes = to.buffer',
      )
    statements.push(`write${index}(bytes, at + ${filledBytes}, ${value})`)
    filledBytes += codec.bytesMin
  }
  if (tagged !== undefined) {
    const omitted = tagged.map(({ name }) => {
      const index = layout.findIndex((field) => field.name === name)
      return `isDefault(struct[${JSON.stringify(name)}], default${index})`
    })
    const hasNone = ['true', ...omitted].join(' && ')
    statements.push(`if (${hasNone}) to.int8(0); else writeTagged(to, tagged, struct)`)
  }
  return generate(scope, `(to, struct) => { let value, at, bytes; ${statements.join('; ')} }`)
}

function leadingIntegerBytes(layout: readonly FieldLayout[]): number {
  let bytes = 0
  for (const { codec } of layout) {
    if (codec !== undefined && codec.put === undefined) break
    bytes += codec?.bytesMin ?? 0
  }
  return bytes
}

let generatedCount = 0

/** Evaluates an expression that refers to the names in `scope`. V8 would share the type feedback of equal sources. */
function generate(scope: Struct, expression: string): unknown {
  const source = `return ${expression} // ${generatedCount++}`
  // eslint-disable-next-line @typescript-eslint/no-implied-eval -- the source is built from the schema tables alone
  return Reflect.apply(new Function(...Object.keys(scope), source), undefined, Object.values(scope))
}
