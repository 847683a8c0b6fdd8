/**
 * Says what a store holds: how its rows are laid out, and the formats of its values and keys. A program that has changed may
 * give the name of a store to another one, which would read the rows as something else.
 */
import { formatOf, leafOf } from '../../../base/serde.ts'

interface HeldParts {
  readonly key: object
  readonly value?: object
  /** The keys of the other table, by which the subscriptions of a join are ordered. */
  readonly foreignKey?: object
  /** Where windows of one length start. */
  readonly starts?: string | undefined
}

/**
 * `layout` has the numbers on which the place of a row depends. Further facts follow after commas, each named by its
 * first word: `rows with int64, keys text`.
 */
export function heldData(layout: string, { key, value, foreignKey, starts }: HeldParts): string {
  const format = value && formatOf(leafOf(value))
  const keyFormat = formatOf(leafOf(key))
  const foreignFormat = foreignKey && formatOf(leafOf(foreignKey))
  return [
    format === undefined ? layout : `${layout} with ${format}`,
    ...(keyFormat === undefined ? [] : [`keys ${keyFormat}`]),
    ...(foreignFormat === undefined ? [] : [`foreign keys ${foreignFormat}`]),
    ...(starts === undefined ? [] : [`starts ${starts}`]),
  ].join(', ')
}

/**
 * Whether a store that holds one can read the other. A fact that only one of them states may be the same: nobody has
 * named the formats of users' serdes, and older versions state fewer facts.
 */
export function fitsHeld(one: string, other: string): boolean {
  if (one === other) return true
  const others = factsIn(other)
  return [...factsIn(one)].every(([name, fact]) => (others.get(name) ?? fact) === fact)
}

function factsIn(held: string): ReadonlyMap<string, string> {
  const [rows = '', ...further] = held.split(', ')
  const [layout = '', format] = rows.split(' with ')
  const facts = new Map(further.map((fact) => [fact.replace(/ .*/, ''), fact]))
  if (format !== undefined) facts.set('values', format)
  return facts.set('layout', layout)
}
