/** The functions that each format of schemas gives to the registry; `judge.ts` has the table of them. */
import { type SchemaImport } from '../api/schemas.ts'
import { type Effort } from './bounds.ts'

/** The text of a schema, with the texts that it refers to. Each of those comes after its own imports. */
export interface SchemaSource {
  readonly text: string
  readonly imports: readonly SchemaImport[]
}

/** Two texts with the same `plain` form are the same schema; with `normalize`, the same `normal` form is enough. */
export interface SchemaForms {
  readonly plain: string
  readonly normal: string
}

/** One reason why a reader cannot read what a writer wrote. */
export interface Breakage {
  /** The field, as `Order.items[].price`. */
  readonly path: string
  readonly why: string
  /** True when no rule says whether it can. */
  readonly isUnsure?: boolean
}

/** All functions throw `SchemaError`. */
export interface Format<S> {
  /** The text as it is stored. */
  readonly stored: (text: string) => string
  readonly forms: (text: string) => SchemaForms
  /** `isNew` is false for a stored schema: another registry may have taken what this one refuses. */
  readonly parse: (source: SchemaSource, how: { effort: Effort; isNew: boolean }) => S
  readonly breakages: (pair: { reader: S; writer: S }, effort: Effort) => readonly Breakage[]
}
