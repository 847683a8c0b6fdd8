/**
 * The rules of "Schema Resolution" in Avro 1.12: which type, branch and field of a reader's schema corresponds to one of
 * the writer's. The compatibility check and the decoder both use them.
 */
import { type AvroField, type AvroType, branchName, shortName } from './types.ts'

/** The writer types that can be promoted to each reader type. */
const promotions: Readonly<Partial<Record<AvroType['type'], readonly AvroType['type'][]>>> = {
  long: ['int'],
  float: ['int', 'long'],
  double: ['int', 'long', 'float'],
  bytes: ['string'],
  string: ['bytes'],
}

export function isPromotable(reader: AvroType, writer: AvroType): boolean {
  return promotions[reader.type]?.includes(writer.type) === true
}

/** Names are compared without their namespaces. Aliases are compared in full. */
export function namesMatch(reader: AvroType, writer: AvroType): boolean {
  if (!('name' in reader && 'name' in writer)) return true
  return shortName(reader.name) === shortName(writer.name) || reader.aliases.includes(writer.name)
}

/** The decoder also ignores the namespace of an alias, as other libraries do. The compatibility check does not. */
export function namesResolve(reader: AvroType, writer: AvroType): boolean {
  if (!('name' in reader && 'name' in writer)) return true
  return [reader.name, ...reader.aliases].map(shortName).includes(shortName(writer.name))
}

/** The writer's fields that a reader's field matches by its name or an alias. More than one is an error. */
export function matchingFields(
  field: AvroField,
  written: ReadonlyMap<string, AvroField>,
): readonly AvroField[] {
  return [field.name, ...new Set(field.aliases)].flatMap((name) => written.get(name) ?? [])
}

/**
 * The branch of a reader's union that reads a writer's type. As in Avro's Java library, a branch of the same type comes
 * before a promotion, so that bytes do not become a string in `["string", "bytes"]`.
 */
export function matchingBranch(
  branches: readonly AvroType[],
  writer: AvroType,
): AvroType | undefined {
  const name = branchName(writer)
  const sameType = branches.filter(({ type }) => type === writer.type)
  return (
    sameType.find((branch) => branchName(branch) === name) ??
    sameType.find((branch) => 'aliases' in branch && branch.aliases.includes(name)) ??
    sameType.find((branch) => namesMatch(branch, writer)) ??
    sameType.find((branch) => namesResolve(branch, writer)) ??
    branches.find((branch) => isPromotable(branch, writer))
  )
}
