/** The registry's questions to `judge.ts`, and their answers. Both are plain data, which travels to a thread and back. */
import { type SchemaType } from '../api/schemas.ts'
import { type SchemaForms, type SchemaSource } from './format.ts'

export interface TypedSource extends SchemaSource {
  readonly type: SchemaType
}

/** A version that a new schema is held against. */
export interface Earlier {
  readonly version: number
  readonly source: TypedSource
  /** The new schema has to read this version's records. */
  readonly isRead: boolean
  /** This version has to read the new schema's records. */
  readonly isReader: boolean
}

export type Question =
  /** Gives the text to store, and its forms. */
  | { readonly type: 'identify'; readonly schema: Omit<TypedSource, 'imports'> }
  /** Gives the forms of each. */
  | { readonly type: 'forms'; readonly stored: readonly Omit<TypedSource, 'imports'>[] }
  /** Checks the schema itself, and gives the problems with earlier versions. */
  | { readonly type: 'compare'; readonly schema: TypedSource; readonly earlier: readonly Earlier[] }
  /** Gives Protobuf's descriptors in base64: those of the imports, then the schema's under `name`. */
  | { readonly type: 'descriptors'; readonly schema: TypedSource; readonly name: string }

/** The lists that a question does not ask for are empty. */
export interface Verdict {
  readonly texts: readonly string[]
  readonly forms: readonly SchemaForms[]
  readonly problems: readonly string[]
}
