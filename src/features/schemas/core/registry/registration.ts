/**
 * Looks up or assigns the version and ID of a schema. The schema checker runs asynchronously between `planCheck` and
 * `decideRegister`, so `features/schemas/broker` allows no other change between the two.
 *
 * Invariant: an ID is never assigned to a second schema.
 */
import { utf8 } from '../../../../base/bytes.ts'
import { crc32c } from '../../../../base/crc32c.ts'
import type { Apis } from '../../../../protocol/core/api/apis.ts'
import { type Outcome, reject, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import {
  type CompatibilityLevel,
  latestVersion,
  schemaNumberMax,
  type SchemaReference,
  type SchemaText,
  type SubjectVersion,
} from '../api/schemas.ts'
import { decided, type Decision } from '../../../../log/state-machine/core/state-machine.ts'
import { importCountMax, schemaBytesMax } from '../limits.ts'
import { quoted } from '../../../../base/step-budget.ts'
import { type EarlierVersion, type CheckRequest } from '../check-request.ts'
import { hasSameReferences, isAmbiguous, toSubjectVersion, sourceOf, versionIn } from './reads.ts'
import { type RegistryRecord, type StoredVersion } from './records.ts'
import { type Registry, type FormsOf } from './registry.ts'

/** Maximum total length of all schema texts. Every replica of `_schemas` holds them in memory. */
const textLengthMax = 128_000_000
const subjectLengthMax = 500
/** Number of IDs to skip after those of another registry, which may have deleted its highest IDs without a trace. */
const foreignIdGap = 1000
/** Minimum number of IDs to skip if the log may have lost its tail. */
const lostTailIdGap = 100_000
const idEpochMs = Date.UTC(2026, 0)

/** A schema from a request, after the checker has canonicalized it. */
export interface Candidate {
  readonly subject: string
  /** Has the text to store. Its references use version numbers, never "latest". */
  readonly schema: SchemaText
  /** Whether a stored schema is equal to this one. */
  readonly isSame: (stored: SchemaText) => boolean
  /** Without canonical forms, a registration compares the schema with every version. */
  readonly formsOf?: FormsOf
}

/** Rejects an invalid subject name. */
export function validateSubject(subject: string): Rejection | undefined {
  if (subject.startsWith(':.'))
    return notPermitted(`${quoted(subject)} names a context, and contexts are not supported.`)
  const isValid =
    subject !== '' && subject.length <= subjectLengthMax && !/[\0-\x1f\x7f]|\p{Cs}/u.test(subject)
  if (isValid && subject !== '__GLOBAL') return undefined
  const rule = `it must have 1 to ${subjectLengthMax} characters and no control characters`
  return reject('INVALID_SUBJECT', `${quoted(subject)} is not a valid subject name: ${rule}.`)
}

/** A subject with a space at one end would look like another, and skip the compatibility check against it. */
export function validateNewSubject(subject: string): Rejection | undefined {
  if (subject === subject.trim()) return undefined
  const rule = 'must not start or end with a space'
  return reject('INVALID_SUBJECT', `The name of a new subject ${rule}: ${quoted(subject)}.`)
}

/** Resolves references to "latest" to version numbers. Rejects an oversized schema before it is parsed. */
export function pinReferences(registry: Registry, schema: SchemaText): Outcome<SchemaText> {
  const invalid = (why: string): Rejection =>
    reject('INVALID_SCHEMA', `The schema is invalid: ${why}`)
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

/** Returns a predicate for the stored schemas that are equal to this one, based on their canonical forms. */
export function schemaMatcher(
  schema: SchemaText,
  by: {
    readonly formsOf: FormsOf
    readonly isNormalized: boolean
    /** Compares by the schema's `forLookup` forms. */
    readonly isFallback?: boolean
  },
): Candidate['isSame'] {
  const kind = by.isNormalized ? 'normal' : 'plain'
  const forms = by.formsOf(schema)
  const form = (by.isFallback === true ? forms?.forLookup : forms)?.[kind]
  return (stored) =>
    stored.type === schema.type &&
    (stored.text === schema.text || (form !== undefined && by.formsOf(stored)?.[kind] === form)) &&
    hasSameReferences(stored, schema)
}

/** The latest version of the subject that is equal to the candidate. */
export function findVersion(
  registry: Registry,
  { subject, isSame }: Candidate,
  requested: { readonly id?: number; readonly version?: number; readonly withDeleted?: boolean },
): StoredVersion | undefined {
  const fits = (one: StoredVersion): boolean =>
    one.id === (requested.id ?? one.id) &&
    one.version === (requested.version ?? one.version) &&
    isSame(one.schema)
  const found = registry.versionsOf(subject).filter(fits)
  return (
    found.findLast(({ isDeleted }) => !isDeleted) ??
    (requested.withDeleted === true ? found.at(-1) : undefined)
  )
}

/**
 * Builds the checker request that compares a schema with one version, or with the versions that the subject's
 * compatibility level requires.
 */
export function planCheck(
  registry: Registry,
  {
    subject,
    schema,
    version,
  }: { readonly subject: string; readonly schema: SchemaText; readonly version?: number },
): Outcome<{ readonly checkRequest: CheckRequest; readonly compatibility: CompatibilityLevel }> {
  const { compatibility, mode } = registry.settingsOf(subject)
  const source = sourceOf(registry, schema)
  if (!source.ok) return source
  const live = registry.versionsOf(subject).filter(({ isDeleted }) => !isDeleted)
  // As in Confluent's registry, any valid schema is compatible with "latest" of a subject without versions.
  const isFirst = version === latestVersion && live.length === 0
  const named =
    version === undefined || isFirst ? undefined : versionIn(registry, { subject, version })
  if (named?.ok === false) return named
  const byLevel = mode === 'IMPORT' ? [] : live.slice(compatibility.endsWith('TRANSITIVE') ? 0 : -1)
  const earlier: EarlierVersion[] = []
  for (const one of compatibility === 'NONE' ? [] : named ? [named.value] : byLevel.reverse()) {
    const old = sourceOf(registry, one.schema)
    if (!old.ok)
      return {
        ...old,
        message: `Version ${one.version} of ${quoted(subject)} is invalid. ${old.message}`,
      }
    const [checksBackward, checksForward] = [
      !compatibility.startsWith('FORWARD'),
      !compatibility.startsWith('BACKWARD'),
    ]
    earlier.push({
      version: one.version,
      source: old.value,
      checksBackward,
      checksForward,
    })
  }
  return {
    ok: true,
    value: { checkRequest: { type: 'compare', schema: source.value, earlier }, compatibility },
  }
}

type RequestedIds = Pick<Apis['register-schema']['request'], 'id' | 'version'>

/** Returns an error if the subject cannot accept a new version now, regardless of compatibility. */
export function validateRegistration(
  registry: Registry,
  { subject, schema }: Candidate,
  requested: RequestedIds,
): Rejection | undefined {
  const { mode } = registry.settingsOf(subject)
  const mismatch = rejectIdInMode(mode, subject, requested.id)
  if (mismatch !== undefined) return mismatch
  const isNew = mode !== 'IMPORT' && registry.versionsOf(subject).length === 0
  const misnamed = isNew ? validateNewSubject(subject) : undefined
  if (misnamed !== undefined) return misnamed
  const deleted = schema.references.find(
    (one) => registry.version(one.subject, one.version)?.isDeleted === true,
  )
  if (deleted !== undefined && mode !== 'IMPORT')
    return reject(
      'INVALID_SCHEMA',
      `The schema refers to version ${deleted.version} of ${quoted(deleted.subject)}, which is deleted.`,
    )
  if (registry.textLength() + schema.text.length > textLengthMax)
    return notPermitted(
      `The registry holds ${textLengthMax} characters at most: delete old subjects permanently.`,
    )
  return rejectIfReadOnly(registry, subject)
}

/** A schema has an explicit ID exactly in IMPORT mode. */
export function rejectIdInMode(mode: string, subject: string, id?: number): Rejection | undefined {
  const name = `The subject ${quoted(subject)}`
  if (mode === 'IMPORT' && id === undefined)
    return notPermitted(`${name} is in IMPORT mode, which requires an ID with each schema.`)
  if (mode === 'READWRITE' && id !== undefined)
    return notPermitted(`${name} accepts a schema with an explicit ID only in IMPORT mode.`)
  return undefined
}

export function rejectIfReadOnly(
  registry: Registry,
  subject: string | undefined,
): Rejection | undefined {
  return rejectReadOnlyMode(registry.settingsOf(subject).mode, subject)
}

export function rejectReadOnlyMode(
  mode: string,
  subject: string | undefined,
): Rejection | undefined {
  const name = subject === undefined ? 'The registry' : `The subject ${quoted(subject)}`
  return mode.startsWith('READONLY')
    ? notPermitted(`${name} is in ${mode} mode. Set the mode to READWRITE first.`)
    : undefined
}

/** The log incarnation and the wall-clock time of a decision. */
export interface LogIncarnation {
  /**
   * The incarnation of `_schemas`. It changes whenever the log may have lost its tail: after a restore, a new takeover
   * or an unclean leader election.
   */
  readonly life: string
  readonly wallMs: number
}

/** Adds a version to the subject. The caller has checked that the schema is compatible and not yet in the subject. */
export function decideRegister(
  registry: Registry,
  candidate: Candidate,
  { life, wallMs, ...requested }: RequestedIds & LogIncarnation,
): Decision<RegistryRecord, SubjectVersion> {
  const { subject, formsOf = () => undefined } = candidate
  const next = (registry.versionsOf(subject).at(-1)?.version ?? 0) + 1
  const version = requested.version ?? next
  const isFree =
    requested.id === undefined ? version === next : registry.version(subject, version) === undefined
  if (!isFree || version < 1 || version > schemaNumberMax)
    return notPermitted(
      `The subject ${quoted(subject)} cannot have version ${version}: its next version is ${next}.`,
    )
  const lastId = safeLastId(registry, { life, wallMs })
  const matching = registry.forms
    .like(candidate.schema, formsOf)
    .filter(({ id, schema }) => id === (requested.id ?? id) && candidate.isSame(schema))
  // Thousands of subjects may share an ID, and `isAmbiguous` reads them all, so it runs once per ID.
  const existing = [...new Map(matching.toReversed().map((one) => [one.id, one])).values()]
    .sort((one, other) => one.id - other.id)
    .find(({ id }) => !isAmbiguous(registry, id))
  const id = existing?.id ?? requested.id ?? lastId + 1
  const schema = existing?.schema ?? candidate.schema
  const isTaken =
    registry.withId(id).length > 0 ||
    (registry.retired(id) ?? checksumOf(schema)) !== checksumOf(schema)
  if (existing === undefined && isTaken)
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
  return decided(records, toSubjectVersion(value))
}

/**
 * Returns an upper bound on every ID that was ever assigned. A log from another incarnation may have lost the records
 * of its highest IDs, which other topics and running clients still use. In that case IDs continue from at least the
 * number of seconds since 2026, so that two restores of the same backup do not assign the same IDs either.
 */
export function safeLastId(registry: Registry, { life, wallMs }: LogIncarnation): number {
  const last = registry.lastId()
  if (last.life === life || last.id === 0) return last.id
  const skipped =
    last.life === undefined
      ? last.id + foreignIdGap
      : Math.max(last.id + lostTailIdGap, Math.floor((wallMs - idEpochMs) / 1000))
  return Math.min(skipped, schemaNumberMax)
}

export function checksumOf({ type, text, references }: SchemaText): number {
  return crc32c(utf8(JSON.stringify([type, text, references]))) >>> 0
}

export function notPermitted(message: string): Rejection {
  return reject('SCHEMA_OPERATION_NOT_PERMITTED', message)
}
