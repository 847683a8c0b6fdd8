/**
 * Checks whether a reader's Avro schema can read all data written with a writer's schema, and reports where it cannot.
 * It follows "Schema Resolution" in Avro 1.12 and gives the same verdicts as Avro's `SchemaCompatibility` class.
 */
import { type StepBudget } from '../../../../base/step-budget.ts'
import { type Incompatibility } from '../format.ts'
import { incompatible, PairWalk, within } from '../pair-walk.ts'
import { isPromotable, matchingFields, namesMatch } from './resolution.ts'
import {
  type AvroEnum,
  type AvroField,
  type AvroRecord,
  type AvroType,
  shortName,
  formatType,
} from './types.ts'

type AvroWalk = PairWalk<AvroType>

export function avroIncompatibilities(
  { reader, writer }: { readonly reader: AvroType; readonly writer: AvroType },
  budget: StepBudget,
): readonly Incompatibility[] {
  const root = 'name' in reader ? shortName(reader.name) : ''
  return within(root, new PairWalk(compare, budget).compare(reader, writer))
}

function compare(reader: AvroType, writer: AvroType, walk: AvroWalk): readonly Incompatibility[] {
  if (writer.type === 'union')
    return writer.branches.flatMap((branch) => walk.compare(reader, branch))
  if (reader.type === 'union')
    return intoUnion(reader.branches, writer, walk) ?? mismatch(reader, writer)
  if (reader.type !== writer.type)
    return isPromotable(reader, writer) ? [] : mismatch(reader, writer)
  if ('of' in reader && 'of' in writer)
    return within(reader.type === 'array' ? '[]' : '{}', walk.compare(reader.of, writer.of))
  if (!('name' in reader && 'name' in writer)) return []
  const renamed = namesMatch(reader, writer)
    ? []
    : incompatible(
        `is named ${writer.name} in the writer schema but ${reader.name} in the reader schema: add the alias ${writer.name}`,
      )
  if (reader.type === 'record' && writer.type === 'record')
    return [...renamed, ...compareFields(reader, writer, walk)]
  if (reader.type === 'enum' && writer.type === 'enum')
    return [...renamed, ...compareSymbols(reader, writer)]
  if (reader.type !== 'fixed' || writer.type !== 'fixed' || reader.size === writer.size)
    return renamed
  return [
    ...renamed,
    ...incompatible(
      `has size ${writer.size} in the writer schema but ${reader.size} in the reader schema`,
    ),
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
): readonly Incompatibility[] | undefined {
  walk.budget.spend(branches.length)
  const candidates = branches.filter((branch) => namesMatch(branch, writer))
  const found = candidates.map((branch) => walk.compare(branch, writer))
  if (found.some((incompatibilities) => incompatibilities.length === 0)) return []
  return found[candidates.findIndex(({ type }) => type === writer.type)]
}

function compareFields(
  reader: AvroRecord,
  writer: AvroRecord,
  walk: AvroWalk,
): readonly Incompatibility[] {
  walk.budget.spend(reader.fields.length + writer.fields.length)
  const written = new Map(writer.fields.map((field) => [field.name, field]))
  const ofField = (field: AvroField): readonly Incompatibility[] => {
    walk.budget.spend(field.aliases.length)
    const [match, second] = matchingFields(field, written)
    if (match !== undefined && second !== undefined)
      return incompatible(
        `matches both ${match.name} and ${second.name} in the writer schema: remove an alias`,
      )
    if (match !== undefined) return walk.compare(field.schema, match.schema)
    if (field.default !== undefined) return []
    return incompatible('is missing from the writer schema and has no default in the reader schema')
  }
  return reader.fields.flatMap((field) => within(`.${field.name}`, ofField(field)))
}

function compareSymbols(reader: AvroEnum, writer: AvroEnum): readonly Incompatibility[] {
  const known = new Set(reader.symbols)
  const missing = writer.symbols.filter((symbol) => !known.has(symbol))
  if (missing.length === 0 || reader.default !== undefined) return []
  const names = missing.slice(0, 8).join(', ')
  return incompatible(
    `has symbols that are missing from the reader’s enum, which has no default: ${names}`,
  )
}

function mismatch(reader: AvroType, writer: AvroType): readonly Incompatibility[] {
  return incompatible(
    `is ${formatType(writer)} in the writer schema but ${formatType(reader)} in the reader schema`,
  )
}
