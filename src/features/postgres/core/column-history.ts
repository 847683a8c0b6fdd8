/**
 * Interprets records that were written before a column was added, renamed or dropped. Within one generation of a topic,
 * a field name always means the same column, so the offset of a record does not matter.
 */
import { type Column } from './tables.ts'

type History = Pick<Column, 'name' | 'formerNames' | 'missingJson'>

/** The name that the column of a field has now. Undefined if it was dropped. */
export function currentName(columns: readonly History[], field: string): string | undefined {
  return columns.find(
    ({ name, formerNames }) => name === field || formerNames?.includes(field) === true,
  )?.name
}

/** The JSON text of each column, given that of each field of a record. */
export function currentFields(
  columns: readonly History[],
  fields: ReadonlyMap<string, string>,
): Map<string, string> {
  const current = new Map<string, string>()
  for (const { name, formerNames = [], missingJson = 'null' } of columns) {
    const field = fields.has(name) ? name : formerNames.find((former) => fields.has(former))
    current.set(name, fields.get(field ?? name) ?? missingJson)
  }
  return current
}
