/** Finds the columns of which a query sees less, or something else, than their name says. */
import { branchKey, jsonSuffix, keysOf, renamedPrefix, withoutSuffix } from './column-matching.ts'
import { childrenOf, type Field, formatType, type TableSchema } from './schema.ts'

const shownWarningsMax = 20

// @warning advice: After a schema change, the values of a field are in two columns of an Iceberg table, or under its earlier name.
export function columnWarnings({ fields }: TableSchema): readonly string[] {
  const all = warningsIn(fields, '')
  if (all.length <= shownWarningsMax) return all
  return [
    ...all.slice(0, shownWarningsMax),
    `Further split or renamed fields: ${all.length - shownWarningsMax}.`,
  ]
}

function warningsIn(fields: readonly Field[], path: string): readonly string[] {
  const byName = new Map(fields.map((field) => [field.name, field]))
  const shown = ({ name, type }: Field, parent = path): string =>
    `${parent}${name} (${childrenOf(type).length > 0 ? type.kind : formatType(type)})`
  const split = (one: string, other: string): string =>
    `A field is split between the columns ${one} and ${other}. Query both, such as with coalesce.`
  return fields.flatMap((field) => {
    const [keys, inside] = [keysOf(field), `${path}${field.name}.`]
    const first = byName.get(withoutSuffix(field.name))
    const isSplit = first !== undefined && first !== field && isSameField(first, field)
    // A type that becomes one branch of a union moves its fields a level down.
    const moved = (keys.includes(branchKey) ? childrenOf(field.type) : []).flatMap((child) => {
      const outer = byName.get(child.name)
      return outer === undefined || keysOf(outer).includes(branchKey)
        ? []
        : split(shown(outer), shown(child, inside))
    })
    const renamed = keys
      .filter((key) => key.startsWith(renamedPrefix))
      .map(
        (key) =>
          `The column ${path}${field.name} also holds the field ${key.slice(renamedPrefix.length)}, which has the same Protobuf number.`,
      )
    return [
      ...(isSplit ? [split(shown(first), shown(field))] : []),
      ...moved,
      ...renamed,
      ...warningsIn(childrenOf(field.type), inside),
    ]
  })
}

/** Two fields of one schema can also be called `line` and `line_2`. They have different keys in the same message. */
function isSameField(one: Field, other: Field): boolean {
  const plainKeys = (field: Field): readonly string[] =>
    keysOf(field)
      .filter((key) => key !== branchKey)
      .map((key) => key.replace(jsonSuffix, ''))
  const messageOf = (field: Field): string | undefined =>
    /^(\w*)#\d/.exec(keysOf(field)[0] ?? '')?.[1]
  return (
    messageOf(one) !== messageOf(other) ||
    plainKeys(one).some((key) => plainKeys(other).includes(key))
  )
}
