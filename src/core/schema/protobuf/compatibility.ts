/**
 * Checks whether a reader's .proto file can read data written with a writer's. The rules are those that Confluent
 * documents for its registry, based on "Updating A Message Type" in the Protobuf guide. A change to extensions is
 * reported as undetermined.
 */
import { type Effort } from '../bounds.ts'
import { type Breakage } from '../format.ts'
import { here, unsure, within } from '../pair-walk.ts'
import { type ProtoField, type ProtoMessage, type ProtoScope } from './file.ts'
import { declared, type FieldType, type LinkedFile, typeOf } from './link.ts'

type Pair<T> = Readonly<Record<'reader' | 'writer', T>>

/** Groups of types that are wire-compatible with each other. */
const families = [
  ['int32', 'uint32', 'int64', 'uint64', 'bool', 'enum'],
  ['sint32', 'sint64'],
  ['string', 'bytes'],
  ['fixed32', 'sfixed32'],
  ['fixed64', 'sfixed64'],
]

export function protoBreakages(files: Pair<LinkedFile>, effort: Effort): readonly Breakage[] {
  const { reader, writer } = files
  if (reader.file.package !== writer.file.package) {
    const [read, written] = [reader, writer].map(({ file }) =>
      file.package === '' ? 'none' : file.package,
    )
    return within(
      'package',
      here(`is ${written} in the writer schema but ${read} in the reader schema`),
    )
  }
  // The set grows during iteration, as fields refer to imported messages.
  const names = new Set(declared(writer.file, writer.file.package).map(([name]) => name))
  const found = [...within('the file', extensions({ reader: reader.file, writer: writer.file }))]
  for (const name of names) {
    const [read, written] = [reader.types.get(name), writer.types.get(name)]
    if (written === undefined || !('fields' in written)) continue
    effort.spend(written.fields.length)
    const breakages =
      read === undefined || !('fields' in read)
        ? here('is a message that is missing from the reader schema')
        : message({ reader: read, writer: written }, { files, name, names })
    for (const breakage of within(name, breakages)) found.push(breakage)
  }
  return found
}

function message(
  pair: Pair<ProtoMessage>,
  { files, name, names }: { files: Pair<LinkedFile>; name: string; names: Set<string> },
): readonly Breakage[] {
  const byNumber = ({ fields }: ProtoMessage): ReadonlyMap<number, ProtoField> =>
    new Map(fields.map((field) => [field.number, field]))
  const [read, written] = [byNumber(pair.reader), byNumber(pair.writer)]
  const typeIn = (side: keyof typeof files, { type }: ProtoField): FieldType =>
    typeOf(files[side].types, name, type) ?? { kind: 'message', name: type }
  const ofWriter = pair.writer.fields.flatMap((writer) => {
    const reader = read.get(writer.number)
    if (reader === undefined) return within(`.${writer.name}`, removed(writer, pair.reader))
    const types = { reader: typeIn('reader', reader), writer: typeIn('writer', writer) }
    if (types.writer.name === types.reader.name) names.add(types.writer.name)
    return within(`.${reader.name}`, field({ reader, writer }, types))
  })
  const added = pair.reader.fields
    .filter(({ number, label }) => label === 'required' && written.get(number)?.label !== label)
    .flatMap((one) => within(`.${one.name}`, here('is required only by the reader schema')))
  return [...ofWriter, ...added, ...oneofs(pair.reader, written), ...extensions(pair)]
}

function removed({ label, oneof }: ProtoField, reader: ProtoMessage): readonly Breakage[] {
  if (label === 'required')
    return here('is required by the writer schema but missing from the reader schema')
  if (oneof === undefined || !reader.fields.some((one) => one.oneof === oneof)) return []
  return here(`is missing from the reader’s oneof ${oneof}, which would appear unset`)
}

function field({ reader, writer }: Pair<ProtoField>, types: Pair<FieldType>): readonly Breakage[] {
  const shown = (one: ProtoField, { name }: FieldType): string =>
    one.keyType === undefined
      ? `${one.label === 'repeated' ? 'repeated ' : ''}${name}`
      : `map<${one.keyType}, ${name}>`
  const [read, written] = [wireName(types.reader), wireName(types.writer)]
  const isSameCount = (reader.label === 'repeated') === (writer.label === 'repeated')
  const isNumber = types.reader.kind !== 'message' && !areAlike(read, 'string')
  const isReadable =
    areAlike(read, written) &&
    areAlike(reader.keyType ?? '', writer.keyType ?? '') &&
    (isSameCount || !isNumber) // repeated numeric fields are packed
  if (isReadable) return []
  const how = `is ${shown(writer, types.writer)} in the writer schema but ${shown(reader, types.reader)} in the reader schema`
  return here(`(number ${reader.number}) ${how}`)
}

function wireName({ kind, name }: FieldType): string {
  return kind === 'enum' ? kind : name
}

function areAlike(one: string, other: string): boolean {
  return one === other || families.some((family) => family.includes(one) && family.includes(other))
}

/** A reader keeps only one field of a oneof, so the writer must not be able to set two of those fields. */
function oneofs(
  reader: ProtoMessage,
  written: ReadonlyMap<number, ProtoField>,
): readonly Breakage[] {
  const firsts = new Map<string, ProtoField>()
  return reader.fields.flatMap(({ name, number, oneof }) => {
    const before = written.get(number)
    if (oneof === undefined || before === undefined) return []
    const first = firsts.get(oneof)
    if (first === undefined) firsts.set(oneof, before)
    if (first === undefined || (first.oneof !== undefined && first.oneof === before.oneof))
      return []
    const why = `can be set together with ${first.name} in the writer schema, but the reader’s oneof ${oneof} keeps only one of them`
    return within(`.${name}`, here(why))
  })
}

function extensions(pair: Pair<ProtoScope>): readonly Breakage[] {
  const read = new Set(pair.reader.others)
  const isKept = (statement: string): boolean =>
    !statement.startsWith('extend ') || read.has(statement)
  return pair.writer.others.every(isKept)
    ? []
    : unsure('has a different extend block, for which there is no compatibility rule')
}
