/**
 * The interface that each schema format (Avro, JSON Schema, Protobuf) implements for the registry. `checker.ts` has the
 * table of formats.
 */
import { type SchemaImport } from './api/schemas.ts'
import { type StepBudget } from '../../../base/step-budget.ts'

/** A schema's text and the texts that it references. Each import is listed after its own imports. */
export interface SchemaSource {
  readonly text: string
  readonly imports: readonly SchemaImport[]
}

/**
 * The canonical forms of a schema. Two texts are the same schema if their `plain` forms are equal. With `normalize`,
 * equal `normal` forms are sufficient.
 */
export interface SchemaForms {
  readonly plain: string
  readonly normal: string
  /**
   * The forms that a lookup also accepts, but a registration does not. Set for a Protobuf file whose declared map
   * entries change its message indexes: these are the forms of the same file with `map<K, V>`.
   */
  readonly forLookup?: SchemaForms
}

/** One reason why a reader schema cannot read data written with a writer schema. */
export interface Incompatibility {
  /** The path of the field, such as `Order.items[].price`. */
  readonly path: string
  readonly reason: string
  /** True if no rule covers the change, so compatibility cannot be determined. */
  readonly isUndetermined?: boolean
}

/** All functions throw `SchemaError` for invalid input. */
export interface Format<S> {
  /** Returns the text to store in `_schemas`. `normalize` is the flag of the request. */
  readonly stored: (text: string, normalize?: boolean) => string
  readonly forms: (text: string) => SchemaForms
  /**
   * `isNew` is false for a stored schema, which is parsed leniently: another registry may have accepted a schema that
   * this one rejects.
   */
  readonly parse: (source: SchemaSource, options: { budget: StepBudget; isNew: boolean }) => S
  readonly incompatibilities: (
    pair: { reader: S; writer: S },
    budget: StepBudget,
  ) => readonly Incompatibility[]
}
