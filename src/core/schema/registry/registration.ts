/**
 * Decides which version and id a schema has or gets. The judge works between the steps, so `engine/schemas` lets no other
 * change come between `planCheck` and `decideRegister`.
 *
 * Invariant: an id never stands for a second schema.
 */
import { utf8 } from '../../../base/bytes.ts'
import { crc32c } from '../../../base/crc32c.ts'
import { type Apis } from '../../api/apis.ts'
import { type Outcome, refuse, type Refusal } from '../../api/error-code.ts'
import {
  type CompatibilityLevel,
  schemaNumberMax,
  type SchemaReference,
  type SchemaText,
  type SubjectVersion,
} from '../../api/schemas.ts'
import { decided, type Decision } from '../../term/machine.ts'
import { importCountMax, quoted, schemaBytesMax } from '../bounds.ts'
import { type SchemaForms } from '../format.ts'
import { type Earlier, type Question } from '../question.ts'
import { hasSameReferences, isAmbiguous, shownVersion, sourceOf, versionIn } from './reads.ts'
import { type RegistryRecord, type StoredVersion } from './records.ts'
import { type Registry } from './registry.ts'

/** Characters of all schemas together: every replica of `_schemas` has them in memory. */
const textLengthMax = 128_000_000
const subjectLengthMax = 500
/** Ids that are passed over after those of another registry: it may have deleted its last ones without a trace. */
const foreignLeap = 1000
/** Ids that are passed over, at least, in a log that may have lost its end. */
const lostLeap = 100_000
const leapEpochMs = Date.UTC(2026, 0)

/** A schema that somebody has sent, after the judge has identified it. */
export interface Candidate {
  readonly subject: string
  /** With the text to store, and references that name their versions by number. */
  readonly schema: SchemaText
  /** Whether a stored schema is the same. */
  readonly isSame: (stored: SchemaText) => boolean
}

/** Refuses names that no subject may have. */
export function refuseSubject(subject: string): Refusal | undefined {
  if (subject.startsWith(':.'))
    return notPermitted(`${quoted(subject)} names a context, and contexts are not supported.`)
  const isPlain =
    subject !== '' && subject.length <= subjectLengthMax && !/[\0-\x1f\x7f]|\p{Cs}/u.test(subject)
  if (isPlain && subject !== '__GLOBAL') return undefined
  const rule = `it must have 1 to ${subjectLengthMax} characters and no control characters`
  return refuse('INVALID_SUBJECT', `${quoted(subject)} is not a valid subject name: ${rule}.`)
}

/** The schema with a number for each reference to a latest version. Refuses what is too large, before any work on it. */
export function pinned(registry: Registry, schema: SchemaText): Outcome<SchemaText> {
  const invalid = (why: string): Refusal =>
    refuse('INVALID_SCHEMA', `The schema is invalid: ${why}`)
  const bytes = schema.text.length > schemaBytesMax ? schema.text.length : utf8(schema.text).length
  if (bytes > schemaBytesMax)
    return invalid(`it has ${bytes} bytes, but the limit is ${schemaBytesMax}.`)
  if (schema.text.trim() === '') return invalid('its text is empty.')
  if (schema.references.length > importCountMax)
    return invalid(`it refers to more than ${importCountMax} schemas.`)
  const references: SchemaReference[] = []
  for (const { name, subject, version } of schema.references) {
    const target = versionIn(registry, { subject, version, withDeleted: version > 0 })
    if (!target.ok)
      return invalid(`its reference ${quoted(name)} cannot be resolved. ${target.message}`)
    if (name.length > subjectLengthMax || references.some((other) => other.name === name))
      return invalid(`the name of its reference ${quoted(name)} is too long or is a duplicate.`)
    references.push({ name, subject, version: target.value.version })
  }
  return { ok: true, value: { ...schema, references } }
}

/** Says whether a stored schema is the same as this one, by the forms that the judge gave. */
export function sameness(
  schema: SchemaText,
  by: {
    readonly formsOf: (schema: SchemaText) => SchemaForms | undefined
    readonly isNormalized: boolean
  },
): Candidate['isSame'] {
  const kind = by.isNormalized ? 'normal' : 'plain'
  const form = by.formsOf(schema)?.[kind]
  return (stored) =>
    stored.type === schema.type &&
    (stored.text === schema.text || (form !== undefined && by.formsOf(stored)?.[kind] === form)) &&
    hasSameReferences(stored, schema)
}

/** The latest version of the subject that is this schema. */
export function findVersion(
  registry: Registry,
  { subject, isSame }: Candidate,
  wanted: { readonly id?: number; readonly version?: number; readonly withDeleted?: boolean },
): StoredVersion | undefined {
  const fits = (one: StoredVersion): boolean =>
    one.id === (wanted.id ?? one.id) &&
    one.version === (wanted.version ?? one.version) &&
    isSame(one.schema)
  const found = registry.versionsOf(subject).filter(fits)
  return (
    found.findLast(({ isDeleted }) => !isDeleted) ??
    (wanted.withDeleted === true ? found.at(-1) : undefined)
  )
}

/** The question by which the judge holds a schema against one version, or against those that the subject's level asks for. */
export function planCheck(
  registry: Registry,
  {
    subject,
    schema,
    version,
  }: { readonly subject: string; readonly schema: SchemaText; readonly version?: number },
): Outcome<{ readonly question: Question; readonly compatibility: CompatibilityLevel }> {
  const { compatibility, mode } = registry.settingsOf(subject)
  const source = sourceOf(registry, schema)
  if (!source.ok) return source
  const named = version === undefined ? undefined : versionIn(registry, { subject, version })
  if (named?.ok === false) return named
  const live = registry.versionsOf(subject).filter(({ isDeleted }) => !isDeleted)
  const byLevel = mode === 'IMPORT' ? [] : live.slice(compatibility.endsWith('TRANSITIVE') ? 0 : -1)
  const earlier: Earlier[] = []
  for (const one of compatibility === 'NONE' ? [] : named ? [named.value] : byLevel.reverse()) {
    const old = sourceOf(registry, one.schema)
    if (!old.ok)
      return {
        ...old,
        message: `Version ${one.version} of ${quoted(subject)} is invalid. ${old.message}`,
      }
    const [isRead, isReader] = [
      !compatibility.startsWith('FORWARD'),
      !compatibility.startsWith('BACKWARD'),
    ]
    earlier.push({ version: one.version, source: old.value, isRead, isReader })
  }
  return {
    ok: true,
    value: { question: { type: 'compare', schema: source.value, earlier }, compatibility },
  }
}

type Wanted = Pick<Apis['register-schema']['request'], 'id' | 'version'>

/** Why a subject takes no new version now, whatever the schema says. */
export function refuseRegistration(
  registry: Registry,
  { subject, schema }: Candidate,
  wanted: Wanted,
): Refusal | undefined {
  const { mode } = registry.settingsOf(subject)
  const name = `The subject ${quoted(subject)}`
  if (mode === 'IMPORT' && wanted.id === undefined)
    return notPermitted(`${name} is in IMPORT mode, which requires an ID with each schema.`)
  if (mode === 'READWRITE' && wanted.id !== undefined)
    return notPermitted(`${name} accepts a schema with an explicit ID only in IMPORT mode.`)
  const gone = schema.references.find(
    (one) => registry.version(one.subject, one.version)?.isDeleted === true,
  )
  if (gone !== undefined && mode !== 'IMPORT')
    return refuse(
      'INVALID_SCHEMA',
      `The schema refers to version ${gone.version} of ${quoted(gone.subject)}, which is deleted.`,
    )
  if (registry.textLength() + schema.text.length > textLengthMax)
    return notPermitted(
      `The registry holds ${textLengthMax} characters at most: delete old subjects permanently.`,
    )
  return refuseReadOnly(registry, subject)
}

export function refuseReadOnly(
  registry: Registry,
  subject: string | undefined,
): Refusal | undefined {
  const { mode } = registry.settingsOf(subject)
  const name = subject === undefined ? 'The registry' : `The subject ${quoted(subject)}`
  return mode.startsWith('READONLY')
    ? notPermitted(`${name} is in ${mode} mode. Set the mode to READWRITE first.`)
    : undefined
}

/** Where and when a decision is made. */
export interface LogLife {
  /** Changes whenever the log may have lost its end: it was restored, taken over anew, or had an unclean election. */
  readonly life: string
  readonly wallMs: number
}

/** Adds a version for a schema that the subject lacks, and that was checked. */
export function decideRegister(
  registry: Registry,
  candidate: Candidate,
  { life, wallMs, ...wanted }: Wanted & LogLife,
): Decision<RegistryRecord, SubjectVersion> {
  const { subject } = candidate
  const next = (registry.versionsOf(subject).at(-1)?.version ?? 0) + 1
  const version = wanted.version ?? next
  const isFree =
    wanted.id === undefined ? version === next : registry.version(subject, version) === undefined
  if (!isFree || version < 1 || version > schemaNumberMax)
    return notPermitted(
      `The subject ${quoted(subject)} cannot have version ${version}: its next version is ${next}.`,
    )
  const lastId = safeLastId(registry, { life, wallMs })
  const twin = registry
    .allVersions()
    .filter(
      ({ id, schema }) =>
        id === (wanted.id ?? id) && candidate.isSame(schema) && !isAmbiguous(registry, id),
    )
    .sort((one, other) => one.id - other.id)[0]
  const id = twin?.id ?? wanted.id ?? lastId + 1
  const schema = twin?.schema ?? candidate.schema
  const isTaken =
    registry.withId(id).length > 0 ||
    (registry.retired(id) ?? checksumOf(schema)) !== checksumOf(schema)
  if (twin === undefined && isTaken)
    return notPermitted(`ID ${id} is or was used by a different schema.`)
  if (id > schemaNumberMax)
    return notPermitted(
      `The registry has run out of schema IDs: the maximum is ${schemaNumberMax}.`,
    )
  const value = { subject, version, id, isDeleted: false, schema }
  const records: readonly RegistryRecord[] = [
    { type: 'last-id', value: { id: Math.max(id, lastId), life } },
    { type: 'version', subject, version, value },
  ]
  return decided(records, shownVersion(value))
}

/**
 * An id above which none was ever given. A log of another life may have lost the records of its last ids, while other topics
 * and running programs still have them. Then the ids go on at the seconds since 2026, so that two restores of one backup do
 * not give the same ones either.
 */
export function safeLastId(registry: Registry, { life, wallMs }: LogLife): number {
  const last = registry.lastId()
  if (last.life === life || last.id === 0) return last.id
  const leapt =
    last.life === undefined
      ? last.id + foreignLeap
      : Math.max(last.id + lostLeap, Math.floor((wallMs - leapEpochMs) / 1000))
  return Math.min(leapt, schemaNumberMax)
}

export function checksumOf({ type, text, references }: SchemaText): number {
  return crc32c(utf8(JSON.stringify([type, text, references]))) >>> 0
}

export function notPermitted(message: string): Refusal {
  return refuse('SCHEMA_OPERATION_NOT_PERMITTED', message)
}
