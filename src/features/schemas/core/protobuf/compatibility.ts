/**
 * Checks whether a reader's .proto file can read data written with a writer's. The rules are those that Confluent
 * documents for its registry, based on "Updating A Message Type" in the Protobuf guide. A change to extensions is
 * reported as undetermined.
 */
import { type StepBudget } from '../../../../base/step-budget.ts'
import { type Incompatibility } from '../format.ts'
import { incompatible, undetermined, within } from '../pair-walk.ts'
import { type ProtoField, type ProtoMessage, type ProtoScope } from './file.ts'
import { declaredTypes, type FieldType, type LinkedFile, resolveType } from './link.ts'

type Pair<T> = Readonly<Record<'reader' | 'writer', T>>

/** Groups of types that are wire-compatible with each other. */
const compatibleTypes = [
  ['int32', 'uint32', 'int64', 'uint64', 'bool', 'enum'],
  ['sint32', 'sint64'],
  ['string', 'bytes'],
  ['fixed32', 'sfixed32'],
  ['fixed64', 'sfixed64'],
]

export function protoIncompatibilities(
  files: Pair<LinkedFile>,
  budget: StepBudget,
): readonly Incompatibility[] {
  const { reader, writer } = files
  if (reader.file.package !== writer.file.package) {
    const [read, written] = [reader, writer].map(({ file }) =>
      file.package === '' ? 'none' : file.package,
    )
    return within(
      'package',
      incompatible(`is ${written} in the writer schema but ${read} in the reader schema`),
    )
  }
  // The set grows during iteration, as fields refer to imported messages.
  const names = new Set(declaredTypes(writer.file, writer.file.package).map(([name]) => name))
  const found = [...within('the file', extensions({ reader: reader.file, writer: writer.file }))]
  for (const name of names) {
    const [read, written] = [reader.types.get(name), writer.types.get(name)]
    if (written === undefined || !('fields' in written)) continue
    budget.spend(written.fields.length)
    const incompatibilities =
      read === undefined || !('fields' in read)
        ? incompatible('is a message that is missing from the reader schema')
        : message({ reader: read, writer: written }, { files, name, names })
    for (const incompatibility of within(name, incompatibilities)) found.push(incompatibility)
  }
  return found
}

function message(
  pair: Pair<ProtoMessage>,
  { files, name, names }: { files: Pair<LinkedFile>; name: string; names: Set<string> },
): readonly Incompatibility[] {
  const byNumber = ({ fields }: ProtoMessage): ReadonlyMap<number, ProtoField> =>
    new Map(fields.map((field) => [field.number, field]))
  const [read, written] = [byNumber(pair.reader), byNumber(pair.writer)]
  const typeIn = (side: keyof typeof files, { type }: ProtoField): FieldType =>
    resolveType(files[side].types, name, type) ?? { kind: 'message', name: type }
  const ofWriter = pair.writer.fields.flatMap((writer) => {
    const reader = read.get(writer.number)
    if (reader === undefined) return within(`.${writer.name}`, removed(writer, pair.reader))
    const types = { reader: typeIn('reader', reader), writer: typeIn('writer', writer) }
    if (types.writer.name === types.reader.name) names.add(types.writer.name)
    return within(`.${reader.name}`, field({ reader, writer }, types))
  })
  const added = pair.reader.fields
    .filter(({ number, label }) => label === 'required' && written.get(number)?.label !== label)
    .flatMap((one) => within(`.${one.name}`, incompatible('is required only by the reader schema')))
  return [...ofWriter, ...added, ...oneofs(pair.reader, written), ...extensions(pair)]
}

function removed({ label, oneof }: ProtoField, reader: ProtoMessage): readonly Incompatibility[] {
  if (label === 'required')
    return incompatible('is required by the writer schema but missing from the reader schema')
  if (oneof === undefined || !reader.fields.some((one) => one.oneof === oneof)) return []
  return incompatible(`is missing from the reader’s oneof ${oneof}, which would appear unset`)
}

function field(
  { reader, writer }: Pair<ProtoField>,
  types: Pair<FieldType>,
): readonly Incompatibility[] {
  const format = (one: ProtoField, { name }: FieldType): string =>
    one.keyType === undefined
      ? `${one.label === 'repeated' ? 'repeated ' : ''}${name}`
      : `map<${one.keyType}, ${name}>`
  const [read, written] = [wireName(types.reader), wireName(types.writer)]
  const isSameCount = (reader.label === 'repeated') === (writer.label === 'repeated')
  const isNumber = types.reader.kind !== 'message' && !areCompatible(read, 'string')
  const isReadable =
    areCompatible(read, written) &&
    areCompatible(reader.keyType ?? '', writer.keyType ?? '') &&
    (isSameCount || !isNumber) // repeated numeric fields are packed
  if (isReadable) return []
  const how = `is ${format(writer, types.writer)} in the writer schema but ${format(reader, types.reader)} in the reader schema`
  return incompatible(`(number ${reader.number}) ${how}`)
}

function wireName({ kind, name }: FieldType): string {
  return kind === 'enum' ? kind : name
}

function areCompatible(one: string, other: string): boolean {
  return (
    one === other ||
    compatibleTypes.some((family) => family.includes(one) && family.includes(other))
  )
}

/** A reader keeps only one field of a oneof, so the writer must not be able to set two of those fields. */
function oneofs(
  reader: ProtoMessage,
  written: ReadonlyMap<number, ProtoField>,
): readonly Incompatibility[] {
  const firsts = new Map<string, ProtoField>()
  return reader.fields.flatMap(({ name, number, oneof }) => {
    const before = written.get(number)
    if (oneof === undefined || before === undefined) return []
    const first = firsts.get(oneof)
    if (first === undefined) firsts.set(oneof, before)
    if (first === undefined || (first.oneof !== undefined && first.oneof === before.oneof))
      return []
    const reason = `can be set together with ${first.name} in the writer schema, but the reader’s oneof ${oneof} keeps only one of them`
    return within(`.${name}`, incompatible(reason))
  })
}

function extensions(pair: Pair<ProtoScope>): readonly Incompatibility[] {
  const read = new Set(pair.reader.others)
  const isKept = (statement: string): boolean =>
    !statement.startsWith('extend ') || read.has(statement)
  return pair.writer.others.every(isKept)
    ? []
    : undetermined('has a different extend block, for which there is no compatibility rule')
}
