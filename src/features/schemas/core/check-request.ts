/**
 * The requests and results of the schema checker (`checker.ts`). Both are plain data, so they can be sent to and from a
 * worker thread.
 */
import { type SchemaType } from './api/schemas.ts'
import { type SchemaForms, type SchemaSource } from './format.ts'

export interface TypedSource extends SchemaSource {
  readonly type: SchemaType
}

/** An earlier version that a new schema is checked against. */
export interface EarlierVersion {
  readonly version: number
  readonly source: TypedSource
  /** Backward compatibility: the new schema must be able to read this version's records. */
  readonly checksBackward: boolean
  /** Forward compatibility: this version must be able to read the new schema's records. */
  readonly checksForward: boolean
}

export type CheckRequest =
  /** Returns the text to store and its canonical forms. */
  | {
      readonly type: 'identify'
      readonly schema: Omit<TypedSource, 'imports'>
      readonly normalize?: boolean
    }
  /** Returns the canonical forms of each stored schema. */
  | { readonly type: 'forms'; readonly stored: readonly Omit<TypedSource, 'imports'>[] }
  /** Validates the schema and returns its incompatibilities with earlier versions. */
  | {
      readonly type: 'compare'
      readonly schema: TypedSource
      readonly earlier: readonly EarlierVersion[]
    }
  /** Returns Protobuf descriptors in base64: those of the imports, then that of the schema under `name`. */
  | { readonly type: 'descriptors'; readonly schema: TypedSource; readonly name: string }

/** The arrays that a request does not produce are empty. */
export interface CheckResult {
  readonly texts: readonly string[]
  readonly forms: readonly SchemaForms[]
  readonly problems: readonly string[]
}
