/**
 * Finds the versions that may have a given schema, so that a registration need not compare it with all of them. The
 * checker computes canonical forms asynchronously, so a version is indexed by the first query that knows its forms.
 * Until then, every query returns it.
 */
import { type SchemaText } from '../api/schemas.ts'
import { type SchemaForms } from '../format.ts'
import { type StoredVersion } from './records.ts'

/** Returns the canonical forms of a schema, if they have been computed. */
export type FormsOf = (schema: SchemaText) => SchemaForms | undefined

export class FormIndex {
  readonly #unindexed = new Set<StoredVersion>()
  readonly #keys = new Map<StoredVersion, readonly string[]>()
  readonly #byKey = new Map<string, Set<StoredVersion>>()

  add(version: StoredVersion): void {
    this.#unindexed.add(version)
  }

  delete(version: StoredVersion): void {
    this.#unindexed.delete(version)
    for (const key of this.#keys.get(version) ?? []) {
      const sharing = this.#byKey.get(key)
      sharing?.delete(version)
      if (sharing?.size === 0) this.#byKey.delete(key)
    }
    this.#keys.delete(version)
  }

  /** The versions whose forms `formsOf` does not know. */
  withoutForms(formsOf: FormsOf): readonly StoredVersion[] {
    for (const version of this.#unindexed) {
      const forms = formsOf(version.schema)
      if (forms === undefined) continue
      const keys = keysOf(version.schema, forms)
      for (const key of keys) this.#byKey.getOrInsertComputed(key, () => new Set()).add(version)
      this.#keys.set(version, keys)
      this.#unindexed.delete(version)
    }
    return [...this.#unindexed]
  }

  /** Returns at least all versions that have the schema's text or one of its forms. */
  like(schema: SchemaText, formsOf: FormsOf): readonly StoredVersion[] {
    const unknown = this.withoutForms(formsOf)
    const keys = keysOf(schema, formsOf(schema))
    return [...new Set(keys.flatMap((key) => [...(this.#byKey.get(key) ?? [])])), ...unknown]
  }
}

function keysOf({ text }: SchemaText, forms: SchemaForms | undefined): readonly string[] {
  return forms === undefined ? [text] : [...new Set([text, forms.plain, forms.normal])]
}
