/**
 * Describes a store's data format as a string: the row layout and the formats of keys and values. The string is
 * persisted in changelog headers and checkpoints, so that an application can detect when a changed topology reuses a
 * store name and would misread the rows.
 */
import { formatOf, innermostSerde } from '../../../../../base/serde.ts'

interface FormatOptions {
  readonly key: object
  readonly value?: object
  /** The key serde of the right table, by which a foreign-key join orders its subscriptions. */
  readonly foreignKey?: object
  /** The alignment of fixed-size windows. */
  readonly starts?: string | undefined
}

/**
 * Builds the format string. `layout` includes the parameters that determine a row's key. Further attributes follow,
 * separated by commas and identified by their first word: `rows with int64, keys text`.
 */
export function storeFormat(
  layout: string,
  { key, value, foreignKey, starts }: FormatOptions,
): string {
  const format = value && formatOf(innermostSerde(value))
  const keyFormat = formatOf(innermostSerde(key))
  const foreignFormat = foreignKey && formatOf(innermostSerde(foreignKey))
  return [
    format === undefined ? layout : `${layout} with ${format}`,
    ...(keyFormat === undefined ? [] : [`keys ${keyFormat}`]),
    ...(foreignFormat === undefined ? [] : [`foreign keys ${foreignFormat}`]),
    ...(starts === undefined ? [] : [`starts ${starts}`]),
  ].join(', ')
}

/**
 * True if a store with one format can read the other. An attribute that only one string states is assumed to match,
 * because custom serdes have no format name and older versions state fewer attributes.
 */
export function isFormatCompatible(one: string, other: string): boolean {
  if (one === other) return true
  const others = attributesOf(other)
  return [...attributesOf(one)].every(
    ([name, attribute]) => (others.get(name) ?? attribute) === attribute,
  )
}

function attributesOf(description: string): ReadonlyMap<string, string> {
  const [rows = '', ...rest] = description.split(', ')
  const [layout = '', format] = rows.split(' with ')
  const attributes = new Map(rest.map((attribute) => [attribute.replace(/ .*/, ''), attribute]))
  if (format !== undefined) attributes.set('values', format)
  return attributes.set('layout', layout)
}
