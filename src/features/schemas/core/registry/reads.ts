/** Read-only queries on the registry's state. Nothing here parses a schema. */
import type { Apis } from '../../../../protocol/core/api/apis.ts'
import { type Outcome, reject, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import {
  latestVersion,
  type SchemaImport,
  type SchemaReference,
  type SchemaText,
  type SubjectVersion,
} from '../api/schemas.ts'
import { importCountMax } from '../limits.ts'
import { quoted } from '../../../../base/step-budget.ts'
import { type TypedSource } from '../check-request.ts'
import { type StoredVersion } from './records.ts'
import { type Registry } from './registry.ts'

type ListRequest = Apis['list-schemas']['request']

/** Maximum total length of the schema texts in one response or in one request to the schema checker. */
const responseLengthMax = 16_000_000
const findingCountMax = 20

/** Returns the versions of a subject, or SUBJECT_NOT_FOUND if it has none. */
export function versionsIn(
  registry: Registry,
  { subject, withDeleted }: { readonly subject: string; readonly withDeleted?: boolean },
): Outcome<readonly StoredVersion[]> {
  const all = registry.versionsOf(subject)
  const value = all.filter(({ isDeleted }) => !isDeleted || withDeleted === true)
  if (value.length > 0) return { ok: true, value }
  const why = all.length > 0 ? 'is deleted' : 'does not exist'
  return reject('SUBJECT_NOT_FOUND', `The subject ${quoted(subject)} ${why}.`)
}

/** Returns one version by number, or the latest version. */
export function versionIn(
  registry: Registry,
  of: { readonly subject: string; readonly version: number; readonly withDeleted?: boolean },
): Outcome<StoredVersion> {
  const versions = versionsIn(registry, of)
  if (!versions.ok) return versions
  const { subject, version } = of
  const value = versions.value.findLast(
    (one) => version === latestVersion || one.version === version,
  )
  if (value !== undefined) return { ok: true, value }
  const latest = `its latest version is ${versions.value.at(-1)?.version}`
  return reject(
    'SCHEMA_VERSION_NOT_FOUND',
    `The subject ${quoted(subject)} has no version ${version}: ${latest}.`,
  )
}

export function listVersions(
  registry: Registry,
  request: ListRequest,
): Outcome<readonly SubjectVersion[]> {
  const found = selectVersions(registry, request)
  if (!found.ok) return found
  const {
    subjectPrefix = '',
    withDeleted = false,
    isLatestOnly = false,
    withTexts = false,
  } = request
  const shown = found.value
    .filter(
      ({ subject, isDeleted }) => subject.startsWith(subjectPrefix) && (withDeleted || !isDeleted),
    )
    .filter(({ subject }, at, all) => !isLatestOnly || all[at + 1]?.subject !== subject)
    .map((one) =>
      toSubjectVersion(withTexts ? one : { ...one, schema: { ...one.schema, text: '' } }),
    )
  if (shown.reduce((sum, { schema }) => sum + schema.text.length, 0) <= responseLengthMax)
    return { ok: true, value: shown }
  const message = `These schemas have more than ${responseLengthMax} characters. Request fewer subjects at once.`
  return reject('INVALID_REQUEST', message)
}

function selectVersions(
  registry: Registry,
  request: ListRequest,
): Outcome<readonly StoredVersion[]> {
  const { subject, version, id } = request
  if (id !== undefined) {
    const value = registry.withId(id)
    if (value.length === 0) return unknownId(registry, id)
    return { ok: true, value: value.filter((one) => one.subject === (subject ?? one.subject)) }
  }
  if (subject === undefined)
    return { ok: true, value: registry.subjects().flatMap((name) => registry.versionsOf(name)) }
  if (version === undefined) return versionsIn(registry, { ...request, subject })
  const one = versionIn(registry, { ...request, subject, version })
  if (!one.ok) return one
  return {
    ok: true,
    value: request.isReferring === true ? referringTo(registry, [one.value]) : [one.value],
  }
}

/** Strips the fields that exist only in the stored record. */
export function toSubjectVersion({
  subject,
  version,
  id,
  isDeleted,
  schema,
}: StoredVersion): SubjectVersion {
  return { subject, version, id, isDeleted, schema }
}

/** The other versions that reference any of `targets`, which must all belong to one subject. */
export function referringTo(
  registry: Registry,
  targets: readonly StoredVersion[],
): readonly StoredVersion[] {
  const numbers = new Set(targets.map(({ version }) => version))
  const isTarget = ({ subject, version }: Omit<SchemaReference, 'name'>): boolean =>
    subject === targets[0]?.subject && numbers.has(version)
  return registry
    .allVersions()
    .filter((one) => !isTarget(one) && one.schema.references.some(isTarget))
}

/** Returns the schema with an ID. If the log assigns the ID to several schemas, only `subject` can choose one. */
export function schemaWithId(
  registry: Registry,
  { id, subject }: { readonly id: number; readonly subject?: string },
): Outcome<SchemaText> {
  const versions = registry.withId(id)
  const ofSubject = versions.find((one) => one.subject === subject)
  if (ofSubject === undefined && isAmbiguous(registry, id))
    return reject(
      'INVALID_SCHEMA',
      `ID ${id} is used by different schemas, so the schema of its records is unknown. Permanently delete the wrong versions. To list them: sluice schema config`,
    )
  const found = ofSubject ?? versions[0]
  return found === undefined ? unknownId(registry, id) : { ok: true, value: found.schema }
}

function unknownId(registry: Registry, id: number): Rejection {
  const why =
    registry.retired(id) === undefined
      ? 'There is no schema'
      : 'A client has permanently deleted the schema'
  return reject('SCHEMA_NOT_FOUND', `${why} with ID ${id}.`)
}

/**
 * Returns a schema with the texts of its transitive references, each after its own references. Rejects reference
 * cycles, which another registry may have stored.
 */
export function sourceOf(registry: Registry, schema: SchemaText): Outcome<TypedSource> {
  const imports: SchemaImport[] = []
  const visited = new Set<string>()
  // Two files can import different versions of a third. An import means the last file of that name before it.
  const repeatReplaced = (references: readonly SchemaReference[]): void => {
    for (const { name, subject, version } of references) {
      const text = registry.version(subject, version)?.schema.text ?? ''
      if (imports.findLast((one) => one.name === name)?.text !== text) imports.push({ name, text })
    }
  }
  const visit = (
    references: readonly SchemaReference[],
    path: readonly StoredVersion[],
  ): string | undefined => {
    for (const { name, subject, version } of references) {
      const target = registry.version(subject, version)
      const what = `version ${version} of ${quoted(subject)}`
      if (target === undefined) return `it refers to ${what}, which does not exist`
      if (target.schema.type !== schema.type)
        return `it refers to ${what}, which is ${target.schema.type}`
      if (path.includes(target)) return `its references form a cycle at ${what}`
      const key = JSON.stringify([name, subject, version])
      if (visited.has(key)) continue
      if (visited.add(key).size > importCountMax)
        return `it refers to more than ${importCountMax} schemas`
      const problem = visit(target.schema.references, [...path, target])
      if (problem !== undefined) return problem
      imports.push({ name, text: target.schema.text })
    }
    if (schema.type === 'PROTOBUF') repeatReplaced(references)
    return undefined
  }
  const problem = visit(schema.references, [])
  const value = { type: schema.type, text: schema.text, imports }
  if (problem === undefined && lengthOf(value) <= responseLengthMax / 4) return { ok: true, value }
  const why =
    problem ?? `including its references, it has more than ${responseLengthMax / 4} characters`
  return reject('INVALID_SCHEMA', `The schema is invalid: ${why}.`)
}

function lengthOf({ text, imports }: TypedSource): number {
  return imports.reduce((sum, one) => sum + one.text.length, text.length)
}

/** Whether the log assigns an ID to two different schemas. */
export function isAmbiguous(registry: Registry, id: number): boolean {
  const [first, ...others] = registry.withId(id).map(({ schema }) => schema)
  return others.some((other) => other.text !== first?.text || !hasSameReferences(other, first))
}

/** Ignores the order of references. */
export function hasSameReferences(one: SchemaText, other: SchemaText): boolean {
  const isInOther = ({ name, subject, version }: SchemaReference): boolean =>
    other.references.some(
      (each) => each.name === name && each.subject === subject && each.version === version,
    )
  return one.references.length === other.references.length && one.references.every(isInOther)
}

export function describeRegistry(
  registry: Registry,
  subject: string | undefined,
): Apis['describe-schema-registry']['response'] {
  const live = registry.allVersions().filter(({ isDeleted }) => !isDeleted)
  return {
    own: registry.ownSettings(subject),
    inForce: registry.settingsOf(subject),
    findings: subject === undefined ? findingsOf(registry) : [],
    subjectCount: new Set(live.map((one) => one.subject)).size,
    schemaCount: registry.ids().length,
  }
}

/** Describes each inconsistency in the records that another registry wrote. */
export function findingsOf(registry: Registry): readonly string[] {
  const ambiguous = registry.ids().filter((id) => isAmbiguous(registry, id))
  const conflicts = ambiguous.slice(0, findingCountMax).map((id) => {
    const usages = registry
      .withId(id)
      .slice(0, 5)
      .map((one) => `version ${one.version} of ${one.subject}`)
    return `ID ${id} is used by different schemas: ${usages.join(', ')}. Readers that specify no subject get an error.`
  })
  const more = ambiguous.length - conflicts.length
  const reasons = {
    unreadable: 'that are not schema registry records',
    context: 'that belong to unsupported schema contexts',
  }
  return [
    ...conflicts,
    ...(more > 0 ? [`${more} more IDs are used by different schemas.`] : []),
    ...Array.from(
      registry.skippedRecords(),
      ([why, { count, first }]) =>
        `Skipped records ${reasons[why]}: ${count}, the first at offset ${first}.`,
    ),
  ]
}
