/**
 * Handles IncrementalAlterConfigs, atomically per resource. Two configs affect who may lead, so the resulting ISR, ELR
 * and leader changes go into the same batch (KIP-966): a lower min ISR lets the high watermark advance without the ELR,
 * and enabling unclean election gives a leaderless partition a leader.
 */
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
  dynamicSetting,
} from '../../../../config/effective-config.ts'
import {
  groupResource,
  groupConfig,
  heartbeatIntervalMsOf,
  type TimedGroupType,
} from '../../../../config/settings/group-settings.ts'
import { topicConfigOf } from '../../../../config/kafka-names.ts'
import { editList } from '../../../../config/list-edit.ts'
import { type MetadataImage } from '../../../metadata/core/image/image.ts'
import { type ConfigRecord } from '../../../metadata/core/records/config.ts'
import { normalizeAddress } from '../../../../protocol/core/security/address.ts'
import { nodeId } from '../../../../base/id.ts'
import { replan } from '../cluster/fencing.ts'
import { type ClusterView, type Decision, Draft } from '../decision.ts'
import { decided } from '../../../../log/state-machine/core/state-machine.ts'
import {
  checkConfig,
  validateCompactionLags,
  settingOf,
  flushCountRecords,
  rejectKeyOrderChange,
  rejectUnsupportedKeyOrder,
} from './check.ts'
import {
  firstOf,
  type ResourceChange,
  type TopicChange,
  type ConfigView,
} from '../feature-rules.ts'
import { originsKey, parseOrigins, restoreKey } from '../../../../config/record-origins.ts'
import { isProtected, rejectIfProtected } from '../../../../config/deletion-protection.ts'
import {
  affectsRetention,
  type ConfigEdit,
  retentionCuts,
} from '../../../../config/retention-cuts.ts'
import { isSettingKey } from '../../../../config/settings/topic-settings.ts'
import { printSettingValue } from '../../../../config/value.ts'
import { applyRecords } from '../../../metadata/core/delta/apply.ts'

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

// Keeps a change of the connection limits from locking out every address, including the one that could undo it.

const limitKey = 'max.connections.per.ip'
const overridesKey = 'max.connections.per.ip.overrides'

/** Rejects a limit of 0 without overrides, as Kafka does. This controller's static settings stand in for the brokers'. */
function rejectLockout(
  view: ClusterView,
  resource: ConfigResource,
  records: readonly ConfigRecord[],
): Rejection | undefined {
  if (!records.some(({ key }) => key === limitKey || key === overridesKey)) return undefined
  const draft = new Draft(view)
  draft.add(records)
  const { image } = draft.view()
  const node = {
    ...view.nodeConfig,
    nodeId: resource.type === 'broker' ? Number(resource.name) : -1,
  }
  if (dynamicSetting(image, node, limitKey) > 0) return undefined
  if (dynamicSetting(image, node, overridesKey).length > 0) return undefined
  return reject(
    'INVALID_CONFIG',
    `${limitKey}=0 without ${overridesKey} would close every new connection. List the allowed addresses in the overrides, or raise the limit.`,
  )
}

// Guards the origins of a topic (`config/record-origins.ts`). Only a restore and a mirror set them: on any other
// topic they would give new records the IDs of old ones.

/** Validates a client's change of a topic's config overrides. */
function rejectOrigins({ before, after }: TopicChange): Rejection | undefined {
  if (before !== undefined && before[restoreKey] === undefined && after[restoreKey] !== undefined)
    return reject(
      'INVALID_CONFIG',
      `${restoreKey} cannot be set on an existing topic: only a new topic can be restored.`,
    )
  if (before?.[originsKey] === after[originsKey]) return undefined
  const isClosed = parseOrigins(after[originsKey] ?? '')?.every(({ ends }) => ends !== undefined)
  if (after[restoreKey] !== undefined && isClosed === true) return undefined
  const message = `${originsKey} is read-only: only a restore or a mirror sets it. Remove it from the request.`
  return reject('INVALID_CONFIG', message)
}

// Rejects the config changes that would shorten the retention of a protected topic, including the defaults that it inherits.

type Configs = Readonly<Record<string, string | undefined>>

/** The protection before the edit counts, so one edit cannot both lift it and shorten the retention. */
function rejectRetentionCut(
  { image, nodeConfig: { settings } }: ClusterView,
  edit: ConfigEdit,
): Rejection | undefined {
  if (!affectsRetention(edit)) return undefined
  const overridesOf = (name: string): Configs | undefined => image.configs.get(topicResource(name))
  const names = edit.resource.type === 'topic' ? [edit.resource.name] : [...image.topicIds.keys()]
  const topics = names.filter((name) => isProtected(overridesOf(name)))
  if (topics.length === 0) return undefined
  // The file of a dedicated controller says nothing about the brokers.
  const isBroker = settings['process.roles'].includes('broker')
  const cut = retentionCuts([edit], {
    topics,
    brokerIds: Array.from(image.brokers.keys(), String),
    valuesOf: ({ type, name }) =>
      image.configs.get(type === 'broker' ? brokerResource(Number(name)) : `${type}/${name}`) ?? {},
    staticValueOf: (key) =>
      isBroker && isSettingKey(key) ? printSettingValue(settings[key]) : undefined,
  }).find(({ topic }) => topic !== undefined)
  if (cut?.topic === undefined) return undefined
  const consequence = `${cut.key} cannot be changed in a way that may delete its records sooner`
  return rejectIfProtected(cut.topic, overridesOf(cut.topic), consequence)
}

/** Validates group configs beyond the type of each value. */
function rejectGroup(name: string): Rejection | undefined {
  return name === '' ? reject('INVALID_REQUEST', 'The group ID must not be empty.') : undefined
}

/** Rejects changes after which the coordinator would have to shorten a heartbeat interval that the group sets. */
export function rejectHeartbeatInterval(
  { image: before, nodeConfig }: ConfigView,
  { resource, records }: ResourceChange,
  type: TimedGroupType,
): Rejection | undefined {
  if (resource.type !== 'group') return undefined
  const { image } = applyRecords(before, records, { offset: before.offset, epoch: before.epoch })
  const config = groupConfig(image, nodeConfig, resource.name)
  const key = `${type}.heartbeat.interval.ms` as const
  const sessionKey = `${type}.session.timeout.ms` as const
  const isSet = image.configs.get(groupResource(resource.name))?.[key] !== undefined
  if (!isSet || heartbeatIntervalMsOf(config, type) === config[key]) return undefined
  const message = `${key} (${config[key]}) must be at most half of ${sessionKey} (${config[sessionKey]}). Change both in one request.`
  return reject('INVALID_CONFIG', message)
}
