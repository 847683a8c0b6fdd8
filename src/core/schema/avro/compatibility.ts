/**
 * Checks whether a reader's Avro schema can read all data written with a writer's schema, and reports where it cannot.
 * It follows "Schema Resolution" in Avro 1.12 and gives the same verdicts as Avro's `SchemaCompatibility` class.
 */
import { type Effort } from '../bounds.ts'
import { type Breakage } from '../format.ts'
import { here, PairWalk, within } from '../pair-walk.ts'
import {
  type AvroEnum,
  type AvroField,
  type AvroRecord,
  type AvroType,
  shortName,
  shownType,
} from './types.ts'

type AvroWalk = PairWalk<AvroType>

/** The writer types that can be promoted to each reader type. */
const promotions: Readonly<Partial<Record<AvroType['type'], readonly AvroType['type'][]>>> = {
  long: ['int'],
  float: ['int', 'long'],
  double: ['int', 'long', 'float'],
  bytes: ['string'],
  string: ['bytes'],
}

export function avroBreakages(
  { reader, writer }: { readonly reader: AvroType; readonly writer: AvroType },
  effort: Effort,
): readonly Breakage[] {
  const root = 'name' in reader ? shortName(reader.name) : ''
  return within(root, new PairWalk(compare, effort).compare(reader, writer))
}

function compare(reader: AvroType, writer: AvroType, walk: AvroWalk): readonly Breakage[] {
  if (writer.type === 'union')
    return writer.branches.flatMap((branch) => walk.compare(reader, branch))
  if (reader.type === 'union')
    return intoUnion(reader.branches, writer, walk) ?? mismatch(reader, writer)
  if (reader.type !== writer.type)
    return promotions[reader.type]?.includes(writer.type) === true ? [] : mismatch(reader, writer)
  if ('of' in reader && 'of' in writer)
    return within(reader.type === 'array' ? '[]' : '{}', walk.compare(reader.of, writer.of))
  if (!('name' in reader && 'name' in writer)) return []
  const renamed = isNamedAlike(reader, writer)
    ? []
    : here(
        `is named ${writer.name} in the writer schema but ${reader.name} in the reader schema: add the alias ${writer.name}`,
      )
  if (reader.type === 'record' && writer.type === 'record')
    return [...renamed, ...fields(reader, writer, walk)]
  if (reader.type === 'enum' && writer.type === 'enum')
    return [...renamed, ...symbols(reader, writer)]
  if (reader.type !== 'fixed' || writer.type !== 'fixed' || reader.size === writer.size)
    return renamed
  return [
    ...renamed,
    ...here(`has size ${writer.size} in the writer schema but ${reader.size} in the reader schema`),
  ]
}

/**
 * If no branch can read the writer's type, returns the incompatibilities of the branch with the same type and name, or
 * undefined if there is none.
 */
function intoUnion(
  branches: readonly AvroType[],
  writer: AvroType,
  walk: AvroWalk,
): readonly Breakage[] | undefined {
  walk.effort.spend(branches.length)
  const alike = branches.filter((branch) => isNamedAlike(branch, writer))
  const found = alike.map((branch) => walk.compare(branch, writer))
  if (found.some((breakages) => breakages.length === 0)) return []
  return found[alike.findIndex(({ type }) => type === writer.type)]
}

/** Names are compared without their namespaces. Aliases are compared in full. */
function isNamedAlike(reader: AvroType, writer: AvroType): boolean {
  if (!('name' in reader && 'name' in writer)) return true
  return shortName(reader.name) === shortName(writer.name) || reader.aliases.includes(writer.name)
}

function fields(reader: AvroRecord, writer: AvroRecord, walk: AvroWalk): readonly Breakage[] {
  walk.effort.spend(reader.fields.length + writer.fields.length)
  const written = new Map(writer.fields.map((field) => [field.name, field]))
  const ofField = (field: AvroField): readonly Breakage[] => {
    walk.effort.spend(field.aliases.length)
    const names = [field.name, ...new Set(field.aliases)]
    const [match, second] = names.flatMap((name) => written.get(name) ?? [])
    if (match !== undefined && second !== undefined)
      return here(
        `matches both ${match.name} and ${second.name} in the writer schema: remove an alias`,
      )
    if (match !== undefined) return walk.compare(field.schema, match.schema)
    if (field.default !== undefined) return []
    return here('is missing from the writer schema and has no default in the reader schema')
  }
  return reader.fields.flatMap((field) => within(`.${field.name}`, ofField(field)))
}

function symbols(reader: AvroEnum, writer: AvroEnum): readonly Breakage[] {
  const known = new Set(reader.symbols)
  const missing = writer.symbols.filter((symbol) => !known.has(symbol))
  if (missing.length === 0 || reader.default !== undefined) return []
  const names = missing.slice(0, 8).join(', ')
  return here(`has symbols that are missing from the reader’s enum, which has no default: ${names}`)
}

function mismatch(reader: AvroType, writer: AvroType): readonly Breakage[] {
  return here(
    `is ${shownType(writer)} in the writer schema but ${shownType(reader)} in the reader schema`,
  )
}
