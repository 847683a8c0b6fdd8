/** Handles RestoreMetadata. A repeated request changes nothing, because the live image already has the changes. */
import { Defect } from '../../../../base/assert.ts'
import { type ClusterId, type TopicId } from '../../../../base/id.ts'
import { reject, type Outcome, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import {
  type RestoreMetadataRequest,
  type RestoreMetadataResponse,
} from '../../../../protocol/core/api/restore-metadata.ts'
import { applyRecords } from '../../../metadata/core/delta/apply.ts'
import { emptyImage } from '../../../metadata/core/image/empty.ts'
import { type MetadataImage } from '../../../metadata/core/image/image.ts'
import { decodeRecord, encodeRecord } from '../../../metadata/core/record-codec.ts'
import { type MetadataRecord } from '../../../metadata/core/records/record.ts'
import { nextProducerIdRecord } from '../../../metadata/core/snapshot/image-records.ts'
import { decided } from '../../../../log/state-machine/core/state-machine.ts'
import { type ClusterView, type Decision } from '../decision.ts'
import { mergeTopics, type Histories, type LostChange } from './merge-topics.ts'
import { topicResource } from '../../../../config/effective-config.ts'
import { formatAcl } from '../../../../protocol/core/security/acl.ts'
import { scramMechanisms } from '../../../../protocol/core/security/scram.ts'

export function decideRestoreMetadata(
  { image: live }: ClusterView,
  request: RestoreMetadataRequest,
  { clusterId }: { readonly clusterId: ClusterId },
): Decision<RestoreMetadataResponse> {
  if (request.clusterId !== clusterId)
    return reject(
      'INCONSISTENT_CLUSTER_ID',
      `That metadata belongs to cluster ${request.clusterId}, but this is cluster ${clusterId}. Connect to the node's own cluster.`,
    )
  const [common, intact] = [imageOf(request.common), imageOf(request.intact)]
  if (!common.ok) return common
  if (!intact.ok) return intact
  const histories = { common: common.value, intact: intact.value, live }
  const rejection = rejectHigherLevel(histories)
  if (rejection !== undefined) return rejection
  const changes = [...mergeTopics(histories), ...mergeEntries(histories), ...lostMirrors(histories)]
  const records = changes.flatMap((change) => change.records ?? [])
  if (intact.value.nextProducerId > live.nextProducerId)
    records.push(nextProducerIdRecord(intact.value.nextProducerId))
  const textsOf = (isRestored: boolean): readonly string[] =>
    changes.filter((one) => (one.records !== undefined) === isRestored).map(({ text }) => text)
  return decided(request.validateOnly ? [] : records, {
    restored: textsOf(true).toSorted(),
    skipped: textsOf(false).toSorted(),
  })
}

function imageOf(encoded: readonly Uint8Array[]): Outcome<MetadataImage> {
  const invalid = (reason: string): Rejection =>
    reject('INVALID_REQUEST', `The controller cannot read that metadata: ${reason}.`)
  const records: MetadataRecord[] = []
  for (const bytes of encoded) {
    const decoded = decodeRecord(bytes)
    if (!decoded.ok) return invalid(decoded.message)
    records.push(decoded.record)
  }
  try {
    return { ok: true, value: applyRecords(emptyImage, records, emptyImage).image }
  } catch (cause) {
    // The records come from a client, so a broken invariant is its mistake.
    if (cause instanceof Defect) return invalid(cause.message)
    throw cause
  }
}

/** Restored records and configs may need the feature levels that they were written at. */
function rejectHigherLevel({ intact, live }: Histories): Rejection | undefined {
  for (const [name, level] of intact.features.entries())
    if (level > (live.features.get(name) ?? 0))
      return reject(
        'INVALID_REQUEST',
        `That metadata has ${name} ${level}, which is above the cluster's level. First run: sluice features upgrade`,
      )
  return undefined
}

/** A mirror's state includes positions in another cluster, which cannot be merged. */
function* lostMirrors({ common, intact, live }: Histories): Generator<LostChange> {
  for (const source of intact.mirrors.sources.keys())
    if (!common.mirrors.sources.has(source) && !live.mirrors.sources.has(source))
      yield { text: `the mirror of cluster ${source}: start it again` }
}

interface Entry {
  readonly name: string
  readonly set: MetadataRecord
  readonly remove: MetadataRecord
}

/** Merges configs, quotas, credentials and ACLs, each as a separate entry. Texts never contain a value, which may be a secret. */
function* mergeEntries({ common, intact, live }: Histories): Generator<LostChange> {
  // A restored topic brings its own configs, and a deleted one needs none.
  const isShared = (id: TopicId): boolean => intact.topics.has(id) && live.topics.has(id)
  const keyed = (image: MetadataImage): ReadonlyMap<string, Entry> =>
    new Map(Array.from(entriesOf(image, live, isShared), (entry) => [bytesOf(entry.remove), entry]))
  const [before, lost, current] = [keyed(common), keyed(intact), keyed(live)]
  for (const [key, { name, remove }] of new Map([...before, ...lost])) {
    const [was, wanted, is] = [before, lost, current].map((one) => bytesOf(one.get(key)?.set))
    if (wanted === was || wanted === is) continue
    const set = lost.get(key)?.set
    const text = set === undefined ? `the removal of ${name}` : name
    yield is === was
      ? { text, records: [set ?? remove] }
      : { text: `${text}: the cluster has another value, which stays` }
  }
}

/** The configs of a topic are listed under its live name, because an earlier restore may have renamed it. */
function* entriesOf(
  image: MetadataImage,
  live: MetadataImage,
  isShared: (id: TopicId) => boolean,
): Generator<Entry> {
  for (const { id, name } of image.topics.values())
    if (isShared(id))
      yield* configEntries(
        topicResource(live.topics.get(id)?.name ?? name),
        image.configs.get(topicResource(name)),
      )
  for (const [resource, configs] of [...image.configs.entries(), ...image.quotas.entries()])
    if (!resource.startsWith(topicResource(''))) yield* configEntries(resource, configs)
  for (const acl of image.acls.values())
    yield {
      name: `the ACL ${formatAcl(acl)}`,
      set: { type: 'access-control-entry', ...acl },
      remove: { type: 'remove-access-control-entry', ...acl },
    }
  for (const [name, credentials] of image.users.entries())
    for (const mechanism of scramMechanisms) {
      const credential = credentials[mechanism]
      if (credential === undefined) continue
      yield {
        name: `the ${mechanism} password of the user ${name}`,
        set: { type: 'user-scram-credential', name, mechanism, ...credential },
        remove: { type: 'remove-user-scram-credential', name, mechanism },
      }
    }
}

function* configEntries(
  resource: string,
  configs: Readonly<Record<string, string>> = {},
): Generator<Entry> {
  for (const [key, value] of Object.entries(configs))
    yield {
      name: `${key} of ${resource}`,
      set: { type: 'config', resource, key, value },
      remove: { type: 'config', resource, key },
    }
}

function bytesOf(record: MetadataRecord | undefined): string {
  return record === undefined ? '' : encodeRecord(record).join()
}
