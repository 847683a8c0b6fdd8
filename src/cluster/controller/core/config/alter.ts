/**
 * Handles IncrementalAlterConfigs, atomically per resource. Two configs affect who may lead, so the resulting ISR, ELR
 * and leader changes go into the same batch (KIP-966): a lower min ISR lets the high watermark advance without the ELR,
 * and enabling unclean election gives a leaderless partition a leader.
 */
import { rejectKeyOrderChange, rejectUnsupportedKeyOrder } from './json-key-order.ts'
import {
  type AlterConfigsRequest,
  type AlterConfigsResponse,
  type ConfigResource,
} from '../../../../protocol/core/api/cluster-admin.ts'
import { reject, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import { isQuotaEntity, quotaResource, type QuotaEntity } from '../../../../config/client-quotas.ts'
import {
  brokerResource,
  clusterResource,
  topicResource,
} from '../../../../config/effective-config.ts'
import { groupResource } from '../../../../config/settings/group-settings.ts'
import { topicConfigOf } from '../../../../config/kafka-names.ts'
import { editList } from '../../../../config/list-edit.ts'
import { type MetadataImage } from '../../../metadata/core/image/image.ts'
import { type ConfigRecord } from '../../../metadata/core/records/config.ts'
import { normalizeAddress } from '../../../../protocol/core/security/address.ts'
import { nodeId } from '../../../../base/id.ts'
import { replan } from '../cluster/fencing.ts'
import { type ClusterView, type Decision, Draft } from '../decision.ts'
import { decided } from '../../../../log/state-machine/core/state-machine.ts'
import { checkConfig, validateCompactionLags, settingOf } from './check.ts'
import { rejectLockout } from './connection-limits.ts'
import { flushCountRecords } from './flush-count.ts'
import { rejectGroup, rejectHeartbeatInterval } from './group.ts'
import { rejectRetentionCut } from './protection.ts'
import { firstOf, type ResourceChange, type TopicChange } from '../feature-rules.ts'
import { rejectOrigins } from './origins.ts'

type ResourceEdit = AlterConfigsRequest['resources'][number]
type Change = ResourceEdit['changes'][number]
type ResourceResult = AlterConfigsResponse['resources'][number]

/** Kafka has the same limit, because user names and client IDs are strings with a 16-bit length. */
const nameLengthMax = 32_767

const electionKeys: readonly string[] = ['min.insync.replicas', 'unclean.leader.election.enable']

/** Decides on each resource independently. With `validateOnly`, runs every check but produces no records. */
export function decideAlterConfigs(
  view: ClusterView,
  request: AlterConfigsRequest,
): Decision<AlterConfigsResponse> {
  const draft = new Draft(view)
  const resources = request.resources.map((change): ResourceResult => {
    const rejection = alter(draft, change)
    if (rejection === undefined) return { resource: change.resource }
    const { code, message } = rejection
    return { resource: change.resource, error: { code, message } }
  })
  return decided(request.validateOnly ? [] : draft.records(), { resources })
}

function alter(draft: Draft, { resource, changes }: ResourceEdit): Rejection | undefined {
  const view = draft.view()
  const { image, features } = view
  const unknown = rejectResource(image, resource)
  if (unknown !== undefined) return unknown
  const key = resourceKey(resource)
  const current = (isQuotaEntity(resource) ? image.quotas : image.configs).get(key) ?? {}
  const records: ConfigRecord[] = []
  const after: Record<string, string | undefined> = { ...current }
  for (const change of resource.type === 'topic' ? changes.map(topicChangeOf) : changes) {
    const checked =
      change.value === undefined
        ? settingOf(resource, change.key)
        : checkConfig(resource, change.key, editedValue(change, after[change.key]) ?? change.value)
    if (!checked.ok) return checked
    const value = 'value' in checked ? checked.value : undefined
    if (
      value !== undefined &&
      features.some((one) => one.ignoresConfig?.(image, change.key, value) === true)
    )
      continue
    after[change.key] = value
    if (value === current[change.key]) continue
    records.push({
      type: 'config',
      resource: key,
      key: change.key,
      ...(value !== undefined && { value }),
    })
  }
  const ofTopic = { name: resource.name, before: current, after }
  const rejection =
    (resource.type === 'topic'
      ? rejectTopicConfigs(view, ofTopic)
      : rejectOtherConfigs(view, { resource, records })) ??
    rejectRetentionCut(view, { resource, changes: records })
  if (rejection !== undefined) return rejection
  if (resource.type === 'topic')
    records.push(
      ...features.flatMap(({ onTopicConfigs }) => onTopicConfigs?.(view, ofTopic) ?? []),
      ...flushCountRecords(image, resource.name, changes),
    )
  draft.add([...records, ...features.flatMap(({ onConfigs }) => onConfigs?.(image, records) ?? [])])
  if (records.some((record) => electionKeys.includes(record.key))) replanAfter(draft, resource)
  return undefined
}

/** Validates the overrides of a new or changed topic, taken together. */
export function rejectTopicConfigs(view: ClusterView, change: TopicChange): Rejection | undefined {
  const { before, after } = change
  return (
    validateCompactionLags(after) ??
    (before === undefined
      ? rejectUnsupportedKeyOrder(view.image, after)
      : rejectKeyOrderChange(before, after)) ??
    rejectOrigins(change) ??
    firstOf(view.features, (rules) => rules.rejectTopicConfigs?.(view, change))
  )
}

function rejectOtherConfigs(view: ClusterView, change: ResourceChange): Rejection | undefined {
  return (
    firstOf(view.features, (rules) => rules.rejectConfigs?.(view, change)) ??
    rejectLockout(view, change.resource, change.records) ??
    rejectHeartbeatInterval(view, change, 'consumer')
  )
}

function topicChangeOf(change: Change): Change {
  const [key, value] = topicConfigOf(change.key, change.value)
  return { ...change, key, ...(value !== undefined && { value }) }
}

/** Repeats an APPEND or SUBTRACT on the latest value, which may have changed since the broker read it. */
function editedValue(change: Change, own: string | undefined): string | undefined {
  const latest = own ?? change.inherited
  const isEdit = (change.append ?? change.subtract) !== undefined
  return isEdit && latest !== undefined ? editList(latest, change) : undefined
}

function rejectResource(image: MetadataImage, resource: ConfigResource): Rejection | undefined {
  const { type, name, clientId } = resource
  if (clientId !== undefined && type !== 'user')
    return reject(
      'INVALID_REQUEST',
      `A client ID can be combined only with a user, not with the resource type ${type}.`,
    )
  if (isQuotaEntity(resource)) return rejectEntity(resource)
  if (type === 'topic') {
    if (image.topicIds.has(name)) return undefined
    return reject('UNKNOWN_TOPIC_OR_PARTITION', `Topic ${name} does not exist.`)
  }
  if (type === 'group') return rejectGroup(name)
  if (type === 'cluster') {
    return name === ''
      ? undefined
      : reject('INVALID_REQUEST', 'The resource name must be empty for cluster configs.')
  }
  const isId = /^\d{1,10}$/.test(name) && Number(name) <= 0x7fffffff
  if (isId && image.brokers.has(nodeId(Number(name)))) return undefined
  return reject('BROKER_ID_NOT_REGISTERED', `Broker ${name} is not registered.`)
}

function rejectEntity({ type, name, clientId = '' }: QuotaEntity): Rejection | undefined {
  if (type === 'ip' && name !== '' && normalizeAddress(name) !== name)
    return reject('INVALID_REQUEST', invalidAddressMessage(name))
  if (Math.max(name.length, clientId.length) <= nameLengthMax) return undefined
  const what = type === 'user' && name.length > nameLengthMax ? 'user' : 'client ID'
  return reject('INVALID_REQUEST', `A ${what} can have at most ${nameLengthMax} characters.`)
}

/** IP quotas are looked up by the canonical form of the address, so any other spelling is rejected. */
function invalidAddressMessage(name: string): string {
  const plain = normalizeAddress(name)
  const text = JSON.stringify(name.slice(0, 100))
  return plain === undefined
    ? `${text} is not an IP address.`
    : `${text} must be written as ${plain}.`
}

function resourceKey(resource: ConfigResource): string {
  if (isQuotaEntity(resource)) return quotaResource(resource)
  const { type, name } = resource
  if (type === 'topic') return topicResource(name)
  if (type === 'group') return groupResource(name)
  return type === 'cluster' ? clusterResource : brokerResource(Number(name))
}

function replanAfter(draft: Draft, resource: ConfigResource): void {
  replan(draft, (_, topic) => resource.type !== 'topic' || topic.name === resource.name)
}
