/**
 * Decides the registry requests that delete versions or subjects, or that change configs and modes. The semantics and
 * error codes are those of Confluent's REST API.
 */
import type { Apis } from '../../../../protocol/core/api/apis.ts'
import { type Outcome, reject } from '../../../../protocol/core/api/error-code.ts'
import { latestVersion } from '../api/schemas.ts'
import { decided, type Decision } from '../../../../log/state-machine/core/state-machine.ts'
import { quoted } from '../../../../base/step-budget.ts'
import { referringTo, versionIn, versionsIn } from './reads.ts'
import { type RegistryRecord, type StoredVersion } from './records.ts'
import {
  checksumOf,
  type LogIncarnation,
  notPermitted,
  rejectIfReadOnly,
  validateSubject,
  safeLastId,
} from './registration.ts'
import { type Registry } from './registry.ts'

type DeleteRequest = Apis['delete-schemas']['request']

/**
 * A soft delete hides versions, but their IDs can still be read. Only soft-deleted versions can be deleted permanently.
 */
export function decideDelete(
  registry: Registry,
  request: DeleteRequest,
  now: LogIncarnation,
): Decision<RegistryRecord, Apis['delete-schemas']['response']> {
  const { subject, version, isPermanent } = request
  const found =
    version === undefined
      ? subjectToDelete(registry, request)
      : versionToDelete(registry, request, version)
  if (!found.ok) return found
  const rejection = rejectIfReadOnly(registry, subject)
  if (rejection !== undefined) return rejection
  const targets = found.value
  // A soft-deleted version can still be read, so the versions that it references must not be deleted permanently.
  const referrer = referringTo(registry, targets).find(({ isDeleted }) => isPermanent || !isDeleted)
  if (referrer !== undefined) {
    const advice = `${isPermanent ? 'permanently ' : ''}delete that version first`
    const message = `Version ${referrer.version} of ${quoted(referrer.subject)} refers to ${quoted(subject)}: ${advice}.`
    return reject('SCHEMA_IS_REFERENCED', message)
  }
  const records = isPermanent
    ? hardDeleteRecords(registry, targets, now)
    : softDeleteRecords(registry, request, targets)
  const deletesSubject = version === undefined && isPermanent
  const last = deletesSubject ? registry.tombstones({ type: 'subject-deleted', subject }) : []
  return decided([...records, ...last], { versions: targets.map((one) => one.version) })
}

function subjectToDelete(
  registry: Registry,
  { subject, isPermanent }: DeleteRequest,
): Outcome<readonly StoredVersion[]> {
  const all = versionsIn(registry, { subject, withDeleted: true })
  if (!all.ok) return all
  const live = all.value.filter(({ isDeleted }) => !isDeleted)
  const name = `The subject ${quoted(subject)}`
  if (isPermanent)
    return live.length === 0 ? all : reject('SUBJECT_NOT_SOFT_DELETED', `${name} ${notSoftDeleted}`)
  return live.length > 0
    ? { ok: true, value: live }
    : reject('SUBJECT_SOFT_DELETED', `${name} ${alreadySoftDeleted}`)
}

const notSoftDeleted = 'must be soft-deleted before it is permanently deleted.'
const alreadySoftDeleted = 'is already soft-deleted. It can only be deleted permanently now.'

function versionToDelete(
  registry: Registry,
  { subject, isPermanent }: DeleteRequest,
  version: number,
): Outcome<readonly StoredVersion[]> {
  const found = versionIn(registry, {
    subject,
    version,
    withDeleted: isPermanent || version !== latestVersion,
  })
  if (!found.ok) return found
  const name = `Version ${found.value.version} of ${quoted(subject)}`
  if (found.value.isDeleted === isPermanent) return { ok: true, value: [found.value] }
  return isPermanent
    ? reject('SCHEMA_VERSION_NOT_SOFT_DELETED', `${name} ${notSoftDeleted}`)
    : reject('SCHEMA_VERSION_SOFT_DELETED', `${name} ${alreadySoftDeleted}`)
}

/** As in Confluent's registry, deleting a subject also deletes its config and mode. */
function softDeleteRecords(
  registry: Registry,
  { subject, version }: DeleteRequest,
  targets: readonly StoredVersion[],
): readonly RegistryRecord[] {
  if (version !== undefined)
    return targets.map((one) => ({
      type: 'version',
      subject,
      version: one.version,
      value: { ...one, isDeleted: true },
    }))
  return [
    { type: 'subject-deleted', subject, value: registry.versionsOf(subject).at(-1)?.version ?? 0 },
    ...registry.tombstones({ type: 'config', subject }),
    ...registry.tombstones({ type: 'mode', subject }),
  ]
}

/** Compaction will remove all records of these versions, so their IDs are recorded as retired first. */
function hardDeleteRecords(
  registry: Registry,
  targets: readonly StoredVersion[],
  now: LogIncarnation,
): readonly RegistryRecord[] {
  const deleted = new Set(targets)
  const retired = targets.filter(({ id }) => registry.withId(id).every((one) => deleted.has(one)))
  return [
    { type: 'last-id', value: { id: safeLastId(registry, now), life: now.life } },
    ...retired.map(({ id, schema }): RegistryRecord => ({
      type: 'retired-id',
      id,
      value: checksumOf(schema),
    })),
    ...targets.flatMap(({ subject, version }) =>
      registry.tombstones({ type: 'version', subject, version }),
    ),
  ]
}

export function decideConfigure(
  registry: Registry,
  { subject, settings, unset, isForced }: Apis['configure-schemas']['request'],
): Decision<RegistryRecord, Apis['configure-schemas']['response']> {
  const { mode, ...config } = settings
  const isConfigSet = Object.keys(config).length > 0
  const rejection =
    (subject === undefined ? undefined : validateSubject(subject)) ??
    (mode === undefined && (isConfigSet || unset === 'config')
      ? rejectIfReadOnly(registry, subject)
      : undefined)
  if (rejection !== undefined) return rejection
  if (mode === 'IMPORT' && !isForced && registry.settingsOf(subject).mode !== mode) {
    const versions = subject === undefined ? registry.allVersions() : registry.versionsOf(subject)
    if (versions.some(({ isDeleted }) => !isDeleted))
      return notPermitted(
        'The registry already has schemas. To switch to IMPORT mode anyway, set force=true.',
      )
  }
  const { compatibility, normalize } =
    unset === 'config' ? config : { ...registry.ownSettings(subject), ...config }
  const value = {
    ...(compatibility !== undefined && { compatibility }),
    ...(normalize !== undefined && { normalize }),
  }
  const records: readonly RegistryRecord[] = [
    ...(unset === undefined ? [] : registry.tombstones({ type: unset, subject })),
    ...(isConfigSet ? [{ type: 'config', subject, value } as const] : []),
    ...(mode === undefined ? [] : [{ type: 'mode', subject, value: mode } as const]),
  ]
  return decided(records, {})
}
