/** The endpoints for the schema registry. The registry's guards authorize every request. */
import { type Apis } from '../../../protocol/core/api/apis.ts'
import {
  type CompatibilityLevel,
  latestVersion,
  type SchemaText,
  type SubjectVersion,
  topicOfSubject,
} from '../core/api/schemas.ts'
import {
  rejectIdInMode,
  rejectReadOnlyMode,
  validateNewSubject,
  validateSubject,
} from '../core/registry/registration.ts'
import { isRegistryTopic } from '../core/schemas-topic.ts'
import { SchemaValidation } from '../broker/schema-validation.ts'
import { counted } from '../../../base/counted.ts'
import { throwItemError } from '../../../client/cluster/lost-response.ts'
import { reject } from '../../../protocol/core/api/error-code.ts'
import { batchHeaderBytes } from '../../../protocol/core/record/batch-header.ts'
import { type SchemaHooks } from '../../../app/web/web-hooks.ts'
import { subjectOf } from '../../../protocol/core/record/schema-id.ts'
import { commandLine, shellWord } from '../../../base/command-line.ts'
import { type SubjectView, type VersionRow } from '../endpoints.ts'
import { SluiceError } from '../../../client/errors.ts'
import { type ClusterAccess } from '../../../app/web/cluster-access.ts'
import { requirePermission } from '../../../app/web/status/visible-status.ts'
import { topicOf, unwrap } from '../../../app/web/visible-topics.ts'
import { type Handlers, type PlannedChange, withoutResult } from '../../../app/web/api/handlers.ts'

/** The equivalent CLI command includes a schema up to this length. A longer one is referred to as a file. */
const inlineLengthMax = 2000
const fileNames = { AVRO: 'schema.avsc', JSON: 'schema.json', PROTOBUF: 'schema.proto' }

export const schemaHandlers = {
  'GET /subjects': async ({ access, input: { id, deleted = false } }) => {
    access.requireBroker()
    const described = await access.request('describe-schema-registry', {})
    if (!described.ok && described.code === 'SCHEMA_REGISTRY_OFF')
      return { registry: null, subjects: [] }
    const registry = settingsOf(unwrap(described))
    const which: Apis['list-schemas']['request'] =
      id === undefined
        ? { isLatestOnly: true, ...(deleted && { withDeleted: true }) }
        : { id, withDeleted: true }
    return { registry, subjects: (await listVersions(access, which)).map(rowOf) }
  },

  'GET /subjects/{subject}': async ({ access, name: subject, input }) => {
    const versions = await listVersions(access, { subject, withDeleted: true })
    const version =
      input.version ?? versions.findLast(({ isDeleted }) => !isDeleted)?.version ?? latestVersion
    const which = { subject, version, withDeleted: true } as const
    const [[selected], referring, described] = await Promise.all([
      listVersions(access, { ...which, withTexts: true }),
      listVersions(access, { ...which, isReferring: true }),
      access.request('describe-schema-registry', { subject }).then(unwrap),
    ])
    if (selected === undefined)
      throw new SluiceError('SUBJECT_NOT_FOUND', `There is no subject ${subject}.`)
    const topic = topicOfSubject(subject) ?? ''
    return {
      ...settingsOf(described),
      hasOwnCompatibility: described.own.compatibility !== undefined,
      topic: access.shared.listen.topics?.idOf(topic) === undefined ? null : topic,
      versions: versions.map(rowOf),
      selected: rowOf(selected),
      schema: selected.schema.text,
      references: selected.schema.references,
      referencedBy: referring.map(rowOf),
    }
  },

  'POST /subjects/{subject}/versions': async ({ access, name: subject, input }) => {
    access.requireBroker()
    const schema = { type: input.type, text: input.schema, references: input.references ?? [] }
    const topic = topicOfSubject(subject)
    if (topic !== undefined) await requirePermission(access, 'write', 'topic', [topic])
    return {
      ...(await checkRegistration(access, subject, schema)),
      command: registrationCommand(subject, schema),
      run: async () => {
        const request = { subject, schema, normalize: false }
        const { version, id } = unwrap(await access.request('register-schema', request)).registered
        return { summary: `The schema is version ${version} of ${subject}, with ID ${id}.` }
      },
    }
  },

  'DELETE /subjects/{subject}': async ({ access, name: subject }) => {
    await requireOnSubject(access, subject, 'delete')
    const versions = await listVersions(access, { subject })
    throwItemError(rejectReadOnlyMode((await settingsFor(access, subject)).mode, subject))
    for (const { version } of versions) {
      const referring = await listVersions(access, { subject, version, isReferring: true })
      const other = referring.find((one) => one.subject !== subject)
      if (other === undefined) continue
      const message = `Version ${other.version} of ${other.subject} refers to ${subject}: delete that version first.`
      throw new SluiceError('SCHEMA_IS_REFERENCED', message)
    }
    const request = { subject, isPermanent: false }
    return {
      summary: `Deletes the subject ${subject} with ${counted(versions.length, 'version')}, and its compatibility level. Records with their schema IDs can still be read.`,
      command: commandLine('schema delete', [subject]),
      target: { versions: versions.map(rowOf) },
      run: withoutResult(async () => unwrap(await access.request('delete-schemas', request))),
    }
  },

  'PATCH /subjects': async ({ access, input }) => planCompatibility(access, input.compatibility),
  'PATCH /subjects/{subject}': async ({ access, name, input }) =>
    planCompatibility(access, input.compatibility, name),

  'GET /topics/{topic}/schemas': async ({ access, name }) => {
    await topicOf(access, name)
    const [key, value] = await Promise.all([
      liveVersions(access, subjectOf(name, 'key')),
      liveVersions(access, subjectOf(name, 'value')),
    ])
    return { key, value }
  },
} satisfies Partial<Handlers>

/** Empty if the subject does not exist or the registry is disabled. */
export async function liveVersions(
  access: ClusterAccess,
  subject: string,
): Promise<readonly VersionRow[]> {
  const outcome = await access.request('list-schemas', { subject })
  if (!outcome.ok && ['SUBJECT_NOT_FOUND', 'SCHEMA_REGISTRY_OFF'].includes(outcome.code)) return []
  return unwrap(outcome).versions.map(rowOf)
}

export const rejectWrite: SchemaHooks<ClusterAccess>['rejectWrite'] = async (
  access,
  { topic, config, batch },
) => {
  if (isRegistryTopic(access.shared.configView().image, topic))
    return reject(
      'INVALID_TOPIC_EXCEPTION',
      `Topic ${topic} is written only by the schema registry.`,
    )
  const validation = new SchemaValidation(access.shared.started.ports.clock, async (subject) =>
    access.request('list-schemas', { subject }),
  )
  const { deadlineAtMs } = access.context()
  const plain = batch.subarray(batchHeaderBytes)
  const rejection = await validation.validate({
    topic,
    config,
    bytes: batch,
    at: 0,
    plain,
    deadlineAtMs,
  })
  return rejection && { ...rejection, message: `The batch ${rejection.message}` }
}

async function listVersions(
  access: ClusterAccess,
  which: Apis['list-schemas']['request'],
): Promise<readonly SubjectVersion[]> {
  access.requireBroker()
  return unwrap(await access.request('list-schemas', which)).versions
}

function rowOf({ subject, version, id, isDeleted, schema }: SubjectVersion): VersionRow {
  return { subject, version, id, type: schema.type, isDeleted }
}

function settingsOf({
  inForce: { compatibility = 'BACKWARD', mode = 'READWRITE' },
}: Apis['describe-schema-registry']['response']): Pick<SubjectView, 'compatibility' | 'mode'> {
  return { compatibility, mode }
}

async function settingsFor(
  access: ClusterAccess,
  subject: string | undefined,
): Promise<Pick<SubjectView, 'compatibility' | 'mode'>> {
  const request = subject === undefined ? {} : { subject }
  return settingsOf(unwrap(await access.request('describe-schema-registry', request)))
}

/** A subject without a topic is shared, and needs `alter` on the cluster. */
async function requireOnSubject(
  access: ClusterAccess,
  subject: string | undefined,
  operation: 'delete' | 'alter-configs',
): Promise<void> {
  const topic = topicOfSubject(subject ?? '')
  await (topic === undefined
    ? requirePermission(access, 'alter', 'cluster')
    : requirePermission(access, operation, 'topic', [topic]))
}

/** Returns what the registration would do. Throws `SluiceError` with one line per incompatibility. */
async function checkRegistration(
  access: ClusterAccess,
  subject: string,
  schema: SchemaText,
): Promise<Pick<PlannedChange, 'summary' | 'target'>> {
  const { compatibility, problems } = unwrap(
    validateSubject(subject) ?? (await access.request('check-schema', { subject, schema })),
  )
  if (problems.length > 0) {
    const heading = `The schema is incompatible with ${subject}, whose compatibility level is ${compatibility}.`
    throw new SluiceError('INCOMPATIBLE_SCHEMA', [heading, ...problems].join('\n'))
  }
  const latest = (await liveVersions(access, subject)).at(-1)
  const target = { latest, compatibility }
  if (latest === undefined) throwItemError(validateNewSubject(subject))
  else {
    const request = { subject, schema, normalize: false, withDeleted: false }
    const known = await access.request('look-up-schema', request)
    if (known.ok) {
      const summary = `The schema is already version ${known.value.found.version} of ${subject}. Nothing changes.`
      return { summary, target }
    }
    if (known.code !== 'SCHEMA_NOT_FOUND') unwrap(known)
  }
  const { mode } = await settingsFor(access, subject)
  throwItemError(rejectIdInMode(mode, subject) ?? rejectReadOnlyMode(mode, subject))
  if (latest === undefined)
    return { summary: `The schema is valid. Creates the subject ${subject} with it.`, target }
  const result =
    compatibility === 'NONE'
      ? 'Compatibility is not checked, because the level is NONE.'
      : `The schema is compatible (${compatibility}).`
  return { summary: `${result} Registers a new version of ${subject}.`, target }
}

function registrationCommand(subject: string, { type, text, references }: SchemaText): string {
  const isInline = text.length <= inlineLengthMax
  const add = commandLine('schema add', [subject, isInline ? '-' : fileNames[type]], {
    type: type.toLowerCase(),
    reference: references.map(
      (one) =>
        `${one.name}=${one.subject}@${one.version === latestVersion ? 'latest' : one.version}`,
    ),
  })
  return isInline ? `printf '%s' ${shellWord(text)} | ${add}` : add
}

async function planCompatibility(
  access: ClusterAccess,
  compatibility: CompatibilityLevel,
  subject?: string,
): Promise<PlannedChange> {
  await requireOnSubject(access, subject, 'alter-configs')
  const of = subject === undefined ? {} : { subject }
  const before = await settingsFor(access, subject)
  throwItemError(subject === undefined ? undefined : validateSubject(subject))
  throwItemError(rejectReadOnlyMode(before.mode, subject))
  const request = { ...of, settings: { compatibility }, isForced: false }
  return {
    summary: `Sets the compatibility level of ${subject ?? 'all subjects without their own level'} to ${compatibility}. It is ${before.compatibility} now. Existing versions are not checked again.`,
    command: commandLine('schema config', subject === undefined ? [] : [subject], {
      compatibility,
    }),
    target: before,
    run: withoutResult(async () => unwrap(await access.request('configure-schemas', request))),
  }
}
