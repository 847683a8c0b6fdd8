/**
 * The schema registry's state machine, built by replaying `_schemas`. `reads.ts`, `registration.ts` and `changes.ts`
 * make their decisions from it.
 *
 * Invariants:
 * - `lastId` is at least as high as every ID that the log ever contained. A dedicated record preserves it across
 *   compaction.
 * - A version is immutable. Its `schema` remains the same object after a soft delete, so caches can use it as a key.
 */
import { type Offset } from '../../../../base/id.ts'
import { type SchemaMode, type SchemaSettings, type SchemaText } from '../api/schemas.ts'
import { type StateMachine } from '../../../../log/state-machine/core/state-machine.ts'
import { keyOf, type RegistryRecord, type StoredVersion } from './records.ts'
import { type SchemaForms } from '../format.ts'

type Subject = string | undefined
type SkipReason = Extract<RegistryRecord, { type: 'left-out' }>['why']

/** Returns the canonical forms of a schema, if they have been computed. */
export type FormsOf = (schema: SchemaText) => SchemaForms | undefined

export class Registry implements StateMachine<RegistryRecord> {
  /** Derived from the versions. It changes no result. */
  readonly forms = new FormIndex()
  readonly #subjects = new Map<string, Map<number, StoredVersion>>()
  readonly #byId = new Map<number, Set<StoredVersion>>()
  readonly #configs = new Map<Subject, Omit<SchemaSettings, 'mode'>>()
  readonly #modes = new Map<Subject, SchemaMode>()
  readonly #retired = new Map<number, number>()
  /** The other serializations of a key that occur in the log, indexed by Confluent's serialization. */
  readonly #rawKeys = new Map<string, Set<string>>()
  readonly #skipped = new Map<SkipReason, { count: number; readonly first: Offset }>()
  #lastId = 0
  #incarnation: string | undefined
  #textLength = 0
  #replayedCount = 0

  replay(record: RegistryRecord, at: Offset): void {
    this.#replayedCount++
    this.#trackRawKey(record)
    switch (record.type) {
      case 'version':
        this.#put(record, record.value)
        return
      case 'subject-deleted':
        for (const one of this.versionsOf(record.subject))
          if (one.version <= (record.value ?? 0)) this.#put(one, { ...one, isDeleted: true })
        return
      case 'config':
        setOrDelete(this.#configs, record.subject, record.value)
        return
      case 'mode':
        setOrDelete(this.#modes, record.subject, record.value)
        return
      case 'last-id':
        this.#lastId = Math.max(this.#lastId, record.value.id)
        this.#incarnation = record.value.life
        return
      case 'retired-id':
        this.#retired.set(record.id, record.value)
        return
      case 'left-out': {
        const { count, first } = this.#skipped.get(record.why) ?? { count: 0, first: at }
        this.#skipped.set(record.why, { count: count + 1, first })
      }
    }
  }

  /** All subjects sorted by name, including those whose versions are all soft-deleted. */
  subjects(): readonly string[] {
    return [...this.#subjects.keys()].sort()
  }

  /** The versions of a subject, oldest first, including soft-deleted ones. */
  versionsOf(subject: string): readonly StoredVersion[] {
    return [...(this.#subjects.get(subject)?.values() ?? [])].sort(inOrder)
  }

  version(subject: string, version: number): StoredVersion | undefined {
    return this.#subjects.get(subject)?.get(version)
  }

  /** The versions of all subjects, unordered. */
  allVersions(): readonly StoredVersion[] {
    return [...this.#byId.values()].flatMap((versions) => [...versions])
  }

  /** The versions that use an ID, sorted by subject. */
  withId(id: number): readonly StoredVersion[] {
    return [...(this.#byId.get(id) ?? [])].sort(inOrder)
  }

  ids(): readonly number[] {
    return [...this.#byId.keys()]
  }

  /** The settings that were set explicitly for a subject, or globally if `subject` is undefined. */
  ownSettings(subject: Subject): SchemaSettings {
    const mode = this.#modes.get(subject)
    return { ...this.#configs.get(subject), ...(mode !== undefined && { mode }) }
  }

  settingsOf(subject: Subject): Required<SchemaSettings> {
    const globalSettings = this.ownSettings(undefined)
    return {
      compatibility: 'BACKWARD',
      normalize: false,
      mode: 'READWRITE',
      ...globalSettings,
      ...this.ownSettings(subject),
      ...(globalSettings.mode === 'READONLY_OVERRIDE' &&
        subject !== undefined && { mode: globalSettings.mode }),
    }
  }

  /** The highest ID so far, and the log incarnation in which this registry last assigned one. */
  lastId(): { readonly id: number; readonly life: string | undefined } {
    return { id: this.#lastId, life: this.#incarnation }
  }

  /** The checksum of the schema that an ID had before it was permanently deleted. */
  retired(id: number): number | undefined {
    return this.#retired.get(id)
  }

  /** All IDs of permanently deleted schemas, with their checksums. */
  retiredIds(): readonly (readonly [number, number])[] {
    return [...this.#retired]
  }

  /** The subjects that have explicit settings. `undefined` represents the global settings. */
  subjectsWithSettings(): readonly Subject[] {
    return [...new Set([...this.#configs.keys(), ...this.#modes.keys()])]
  }

  /**
   * Increases with every change. It can differ between replicas, because their logs are compacted at different times.
   */
  replayedCount(): number {
    return this.#replayedCount
  }

  /** The total length of all schema texts. */
  textLength(): number {
    return this.#textLength
  }

  skippedRecords(): ReadonlyMap<SkipReason, { readonly count: number; readonly first: Offset }> {
    return this.#skipped
  }

  /**
   * Returns a tombstone for each serialization of the key. Otherwise compaction would keep the other keys, and the
   * value would reappear.
   */
  tombstones(record: RegistryRecord): readonly RegistryRecord[] {
    const others = [...(this.#rawKeys.get(keyOf(record)) ?? [])]
    return [...others.map((rawKey) => ({ ...record, rawKey })), record]
  }

  #trackRawKey(record: RegistryRecord): void {
    if (record.rawKey === undefined) return
    const key = keyOf(record)
    const rawKeys = this.#rawKeys.get(key) ?? new Set()
    if ('value' in record) rawKeys.add(record.rawKey)
    else rawKeys.delete(record.rawKey)
    setOrDelete(this.#rawKeys, key, rawKeys.size > 0 ? rawKeys : undefined)
  }

  #put(
    { subject, version }: Pick<StoredVersion, 'subject' | 'version'>,
    next: StoredVersion | undefined,
  ): void {
    const versions = this.#subjects.get(subject) ?? new Map<number, StoredVersion>()
    const before = versions.get(version)
    setOrDelete(versions, version, next)
    setOrDelete(this.#subjects, subject, versions.size > 0 ? versions : undefined)
    this.#textLength += (next?.schema.text.length ?? 0) - (before?.schema.text.length ?? 0)
    if (before !== undefined) {
      this.forms.delete(before)
      const sharing = this.#byId.get(before.id)
      sharing?.delete(before)
      if (sharing?.size === 0) this.#byId.delete(before.id)
    }
    if (next === undefined) return
    this.forms.add(next)
    this.#byId.getOrInsertComputed(next.id, () => new Set()).add(next)
    this.#lastId = Math.max(this.#lastId, next.id)
  }
}

function inOrder(one: StoredVersion, other: StoredVersion): number {
  if (one.subject === other.subject) return one.version - other.version
  return one.subject < other.subject ? -1 : 1
}

function setOrDelete<K, V>(map: Map<K, V>, key: K, value: V | undefined): void {
  if (value === undefined) map.delete(key)
  else map.set(key, value)
}

/**
 * Finds the versions that may have a given schema, so that a registration need not compare it with all of them. The
 * checker computes canonical forms asynchronously, so a version is indexed by the first query that knows its forms.
 * Until then, every query returns it.
 */
class FormIndex {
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
