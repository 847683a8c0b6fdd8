/**
 * Decides which column a schema's field fills, by the keys that each column remembers. `rows/README.md` defines the keys.
 * A field never fills a column of another name while a column has its own.
 */
import { aliasCountMax } from './rows/limits.ts'
import { type Field, type IcebergType } from './schema.ts'
import { jsonText, type SourceField, type SourceType } from '../../schemas/core/index.ts'

/** The prefix of the built-in columns and the partition field, and Iceberg's metadata columns, which Spark reserves. */
export const reservedName =
  /^_(kafka_(?!.*_\d+$).*|file|pos|deleted|spec_id|partition|row_id|last_updated_sequence_number|change_type|change_ordinal|commit_snapshot_id)$/

export const jsonSuffix = ' as JSON'
/** These two keys only inform `column-warnings.ts`. */
export const branchKey = '#branch'
export const renamedPrefix = '#renamed '

/** The keys under which a pass looks up columns and fields. */
interface Pass {
  readonly ofColumn: (column: Field) => readonly string[]
  readonly ofSource: (source: SourceField) => readonly string[]
}

export const keysOf = ({ name, sources }: Field): readonly string[] => sources ?? [name]

/** Iceberg joins nested names with dots, and engines need quotes for other punctuation. */
export function columnNameOf(fieldName: string): string {
  return fieldName.replaceAll(/[^\p{L}\p{N}_]|^$/gu, '_')
}

/** `price` for `price_2`. */
export function withoutSuffix(columnName: string): string {
  return columnName.replace(/_\d+$/, '')
}

/** What a column remembers of a field that fills it. */
export function keysToStore(source: SourceField, columnName: string): readonly string[] {
  const isRenamed =
    source.isNumbered === true && ![columnName, withoutSuffix(columnName)].includes(source.name)
  return [
    ...keysOfSource(source),
    ...(source.isBranch === true ? [branchKey] : []),
    ...(isRenamed ? [renamedPrefix + source.name] : []),
  ]
}

function keysOfSource({ keys, type }: SourceField): readonly string[] {
  return holdsJson(type) ? keys.map((key) => key + jsonSuffix) : keys
}

function holdsJson(type: SourceType): boolean {
  if (type.kind === 'list') return holdsJson(type.element)
  return type.kind === 'map' ? holdsJson(type.value) : type === jsonText
}

/** Finds the position of each field's column. A column's own field comes first, so that an alias cannot displace it. */
export function matchColumns(
  columns: readonly Field[],
  sources: readonly SourceField[],
  isTopLevel: boolean,
): ReadonlyMap<SourceField, number> {
  const matches = new Map<SourceField, number>()
  const taken = new Set(
    columns.flatMap(({ name }, at) => (isTopLevel && reservedName.test(name) ? at : [])),
  )
  const passes =
    sources[0]?.isNumbered === true
      ? numberedPasses(columns, sources)
      : [1, aliasCountMax].map(passByKeys)
  for (const { ofColumn, ofSource } of passes) {
    if (matches.size === sources.length) break
    const byKey = new Map<string, { at: number; type: IcebergType }[]>()
    for (const [at, column] of columns.entries())
      for (const key of ofColumn(column)) byKey.getOrInsert(key, []).push({ at, type: column.type })
    for (const source of sources.filter((one) => !matches.has(one))) {
      const match = ofSource(source)
        .flatMap((key) => byKey.get(key) ?? [])
        .find(({ at, type }) => !taken.has(at) && canHold(type, source.type))
      if (match === undefined) continue
      matches.set(source, match.at)
      taken.add(match.at)
    }
  }
  return matches
}

function passByKeys(keyCount: number): Pass {
  return {
    ofColumn: (column) => keysOf(column).slice(0, keyCount),
    ofSource: (source) => keysOfSource(source).slice(0, keyCount),
  }
}

/**
 * Protobuf identifies a field by its number, but generators that number by position reuse numbers. So names come first,
 * and a number identifies a renamed field only in a version that has renumbered none.
 */
function numberedPasses(
  columns: readonly Field[],
  sources: readonly SourceField[],
): readonly Pass[] {
  const names = new Set(columns.map(({ name }) => name.toLowerCase()))
  const baseName = ({ name }: Field): string => {
    const folded = withoutSuffix(name).toLowerCase()
    return names.has(folded) || reservedName.test(folded) ? withoutSuffix(name) : name
  }
  const ownName = ({ name }: Field): string => name
  const withNumber = (name: string, keys: readonly string[]): readonly string[] =>
    keys.map((key) => `${name} ${key}`)
  const inMessage = (name: string, [key = '']: readonly string[]): readonly string[] => [
    `${name} ${key.replace(/#\d+/, '#')}`,
  ]
  const pass = (nameOf: (column: Field) => string, join: typeof withNumber): Pass => ({
    ofColumn: (column) => join(nameOf(column), keysOf(column)),
    ofSource: (source) => join(source.name, keysOfSource(source)),
  })
  const known = new Set(
    columns.flatMap((column) =>
      [column.name, baseName(column)].flatMap((name) => [
        ...inMessage(name, keysOf(column)),
        ...withNumber(name, keysOf(column).slice(0, 1)),
      ]),
    ),
  )
  const has = (source: SourceField, join: typeof withNumber): boolean =>
    join(source.name, keysOfSource(source)).some((key) => known.has(key))
  const isRenumbered = sources.some((source) => has(source, inMessage) && !has(source, withNumber))
  const byLaterName: Pass = {
    ofColumn: (column) =>
      keysOf(column).flatMap((key) =>
        key.startsWith(renamedPrefix)
          ? inMessage(key.slice(renamedPrefix.length), keysOf(column))
          : [],
      ),
    ofSource: (source) =>
      has(source, inMessage) ? [] : inMessage(source.name, keysOfSource(source)),
  }
  const byNumber: Pass = {
    ...passByKeys(1),
    ofSource: (source) => (isRenumbered || has(source, inMessage) ? [] : keysOfSource(source)),
  }
  return [
    pass(ownName, withNumber),
    ...(isRenumbered ? [] : [pass(baseName, withNumber)]),
    pass(ownName, inMessage),
    pass(baseName, inMessage),
    byLaterName,
    byNumber,
  ]
}

/** Whether a column can hold a type's values, if necessary after a change that Iceberg allows. */
function canHold(column: IcebergType, source: SourceType): boolean {
  if (column.kind === 'list' && source.kind === 'list')
    return canHold(column.element.type, source.element)
  // Iceberg does not allow a key to be widened.
  if (column.kind === 'map' && source.kind === 'map')
    return column.key.type.kind === source.key.kind && canHold(column.value.type, source.value)
  if ('parsed' in source && familyOf(column) === familyOf(source.parsed)) return true
  return familyOf(column) === familyOf(source)
}

function familyOf(type: IcebergType | SourceType): string {
  if (type.kind === 'decimal') return `decimal ${type.scale}`
  return type.kind === 'int' ? 'long' : type.kind === 'float' ? 'double' : type.kind
}
