/**
 * The state of the schema registry: the replay of `_schemas`. `reads.ts`, `registration.ts` and `changes.ts` decide from it.
 *
 * Invariants:
 * - `lastId` is at least every id that the log ever had, also after compaction: a record of its own says it.
 * - A version is immutable. Its `schema` stays the same object when it is deleted softly, so caches may be keyed by it.
 */
import { type Offset } from '../../../base/id.ts'
import { type SchemaMode, type SchemaSettings } from '../../api/schemas.ts'
import { type Machine } from '../../term/machine.ts'
import { keyOf, type RegistryRecord, type StoredVersion } from './records.ts'

type Subject = string | undefined
type LeftOutReason = Extract<RegistryRecord, { type: 'left-out' }>['why']

export class Registry implements Machine<RegistryRecord> {
  readonly #subjects = new Map<string, Map<number, StoredVersion>>()
  readonly #byId = new Map<number, Set<StoredVersion>>()
  readonly #configs = new Map<Subject, Omit<SchemaSettings, 'mode'>>()
  readonly #modes = new Map<Subject, SchemaMode>()
  readonly #retired = new Map<number, number>()
  /** The other spellings that a key has in the log, by Confluent's. */
  readonly #spellings = new Map<string, Set<string>>()
  readonly #leftOut = new Map<LeftOutReason, { count: number; readonly first: Offset }>()
  #lastId = 0
  #life: string | undefined
  #textLength = 0
  #replayedCount = 0

  replay(record: RegistryRecord, at: Offset): void {
    this.#replayedCount++
    this.#noteSpelling(record)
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
        this.#life = record.value.life
        return
      case 'retired-id':
        this.#retired.set(record.id, record.value)
        return
      case 'left-out': {
        const { count, first } = this.#leftOut.get(record.why) ?? { count: 0, first: at }
        this.#leftOut.set(record.why, { count: count + 1, first })
      }
    }
  }

  /** In the order of their names, also those whose versions are all deleted softly. */
  subjects(): readonly string[] {
    return [...this.#subjects.keys()].sort()
  }

  /** From the oldest on, also those that are deleted softly. */
  versionsOf(subject: string): readonly StoredVersion[] {
    return [...(this.#subjects.get(subject)?.values() ?? [])].sort(inOrder)
  }

  version(subject: string, version: number): StoredVersion | undefined {
    return this.#subjects.get(subject)?.get(version)
  }

  /** The versions of all subjects, in no order. */
  allVersions(): readonly StoredVersion[] {
    return [...this.#byId.values()].flatMap((versions) => [...versions])
  }

  /** The versions that have an id, by subject. */
  withId(id: number): readonly StoredVersion[] {
    return [...(this.#byId.get(id) ?? [])].sort(inOrder)
  }

  ids(): readonly number[] {
    return [...this.#byId.keys()]
  }

  /** The settings that were set for a subject, or for all. */
  ownSettings(subject: Subject): SchemaSettings {
    const mode = this.#modes.get(subject)
    return { ...this.#configs.get(subject), ...(mode !== undefined && { mode }) }
  }

  settingsOf(subject: Subject): Required<SchemaSettings> {
    const ofAll = this.ownSettings(undefined)
    return {
      compatibility: 'BACKWARD',
      normalize: false,
      mode: 'READWRITE',
      ...ofAll,
      ...this.ownSettings(subject),
      ...(ofAll.mode === 'READONLY_OVERRIDE' && subject !== undefined && { mode: ofAll.mode }),
    }
  }

  /** The greatest id so far, and the life of the log in which this registry last gave one. */
  lastId(): { readonly id: number; readonly life: string | undefined } {
    return { id: this.#lastId, life: this.#life }
  }

  /** The checksum of the text that an id had before it was deleted for good. */
  retired(id: number): number | undefined {
    return this.#retired.get(id)
  }

  /** All ids that were deleted for good, each with its checksum. */
  retiredIds(): readonly (readonly [number, number])[] {
    return [...this.#retired]
  }

  /** The subjects that have settings of their own; undefined stands for all. */
  subjectsWithSettings(): readonly Subject[] {
    return [...new Set([...this.#configs.keys(), ...this.#modes.keys()])]
  }

  /** Grows with each change. Replicas may differ in it, since their logs are compacted at different times. */
  replayedCount(): number {
    return this.#replayedCount
  }

  /** Characters of all texts together. */
  textLength(): number {
    return this.#textLength
  }

  leftOut(): ReadonlyMap<LeftOutReason, { readonly count: number; readonly first: Offset }> {
    return this.#leftOut
  }

  /** A tombstone for each spelling of its key: compaction would keep the others, and the value would come back. */
  tombstones(record: RegistryRecord): readonly RegistryRecord[] {
    const others = [...(this.#spellings.get(keyOf(record)) ?? [])]
    return [...others.map((spelledKey) => ({ ...record, spelledKey })), record]
  }

  #noteSpelling(record: RegistryRecord): void {
    if (record.spelledKey === undefined) return
    const key = keyOf(record)
    const spellings = this.#spellings.get(key) ?? new Set()
    if ('value' in record) spellings.add(record.spelledKey)
    else spellings.delete(record.spelledKey)
    setOrDelete(this.#spellings, key, spellings.size > 0 ? spellings : undefined)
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
      const sharing = this.#byId.get(before.id)
      sharing?.delete(before)
      if (sharing?.size === 0) this.#byId.delete(before.id)
    }
    if (next === undefined) return
    this.#byId.set(next.id, (this.#byId.get(next.id) ?? new Set<StoredVersion>()).add(next))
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
