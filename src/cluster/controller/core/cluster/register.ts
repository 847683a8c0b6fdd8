/**
 * Registers and unregisters a broker (KIP-631, KIP-858). A single batch writes the new, fenced registration, removes
 * the previous incarnation from all leaderships and ISRs (it may have lost unsynced records), and removes unclean logs
 * from the ISR and ELR. All of this happens before the broker can be unfenced.
 */
import {
  brokerEpoch,
  offset,
  type BrokerEpoch,
  type ClusterId,
  type DirectoryId,
  type NodeId,
  partitionKey,
} from '../../../../base/id.ts'
import {
  type RegisterBrokerRequest,
  type RegisterBrokerResponse,
  replicaCheckpointFeature,
  type UncleanLog,
  type UnregisterBrokerRequest,
  type UnregisterBrokerResponse,
} from '../../../../protocol/core/api/register-broker.ts'
import { reject, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import { firstLevel } from '../../../metadata/core/features.ts'
import {
  type BrokerRegistration,
  type MetadataImage,
  type PartitionRegistration,
} from '../../../metadata/core/image/image.ts'
import { hostIdOf } from '../../../metadata/core/hosts.ts'
import { type ClusterView, type Decision, Draft } from '../decision.ts'
import { isLostLog } from '../election/log-reports.ts'
import { DirectoryPlacement } from '../placement/directories.ts'
import { registrationAt, type ImagePartition } from '../replication/eligibility.ts'
import { partitionsWhere } from '../replication/partitions.ts'
import { planChange, type ChangeIntent } from '../replication/plan-change.ts'
import { type SoftState } from '../soft-state.ts'
import { leaveIsrs, markFenced } from './fencing.ts'
import { brokerResource } from '../../../../config/effective-config.ts'
import { type MetadataRecord } from '../../../metadata/core/records/record.ts'
import { decided } from '../../../../log/state-machine/core/state-machine.ts'

type RegisterContext = Pick<
  SoftState,
  'isAlive' | 'wasRegistered' | 'isRestarting' | 'predecessorOf'
> & { readonly clusterId: ClusterId }

/** Registers the broker or rejects it. A retry gets the same response as the first request. */
export function decideRegister(
  view: ClusterView,
  request: RegisterBrokerRequest,
  context: RegisterContext,
): Decision<RegisterBrokerResponse> {
  const before = view.image.brokers.get(request.brokerId)
  const isRetry = before?.incarnationId === request.incarnationId
  if (isRetry && explainUnsupportedLevel(view.image, before.id, before.features) === undefined) {
    const response = responseOf(before.epoch, context.predecessorOf?.(before))
    return { ok: true, records: [], reply: () => response }
  }
  const rejection = validateRegistration(view, request, context)
  if (rejection !== undefined) return rejection
  const draft = new Draft(view)
  const directoryIds = request.directories.map(({ directoryId }) => directoryId)
  const uncleanLogs = uncleanLogsOf(view, request)
  draft.add([
    {
      type: 'register-broker',
      brokerId: request.brokerId,
      incarnationId: request.incarnationId,
      endpoints: request.endpoints,
      ...(request.rack !== undefined && { rack: request.rack }),
      features: request.features,
      directoryIds,
      uncleanLogs,
    },
  ])
  const { brokerId, machine } = request
  if (machine !== undefined) draft.add([{ type: 'broker-machine', brokerId, machine }])
  // Brokers that failed together leave each ISR in one step, so that all of them join the ELR and any two can lead.
  const restarting = [...view.image.brokers.values()].filter(
    ({ id, isFenced }) => id !== brokerId && !isFenced && context.isRestarting?.(id) === true,
  )
  for (const broker of restarting) markFenced(draft, broker)
  endPreviousIncarnation(draft, request, uncleanLogs)
  for (const broker of restarting) leaveIsrs(draft, broker)
  // The registration is the first record, so its offset is the broker epoch.
  const reply = (baseOffset: number): RegisterBrokerResponse =>
    responseOf(brokerEpoch(baseOffset), before)
  return { ok: true, records: draft.records(), reply }
}

function responseOf(
  epoch: BrokerEpoch,
  previous: BrokerRegistration | undefined,
): RegisterBrokerResponse {
  if (previous === undefined) return { brokerEpoch: epoch }
  const { incarnationId, features, directoryIds } = previous
  const hasCheckpoints = features.some(({ name }) => name === replicaCheckpointFeature.name)
  return {
    brokerEpoch: epoch,
    previous: { incarnationId, checkpointedDirectoryIds: hasCheckpoints ? directoryIds : [] },
  }
}

function validateRegistration(
  view: ClusterView,
  request: RegisterBrokerRequest,
  context: RegisterContext,
): Rejection | undefined {
  const subject = `Broker ${request.brokerId}`
  if (request.clusterId !== context.clusterId) {
    return reject(
      'INCONSISTENT_CLUSTER_ID',
      `${subject} belongs to cluster ${request.clusterId}, but this is cluster ${context.clusterId}. Check its controller addresses, or reformat it.`,
    )
  }
  if (request.directories.length === 0 || request.endpoints.length === 0) {
    return reject(
      'INVALID_REQUEST',
      `${subject} cannot register without a log directory and a listener address.`,
    )
  }
  const unsupported = explainUnsupportedLevel(view.image, request.brokerId, request.features)
  if (unsupported !== undefined) return reject('UNSUPPORTED_VERSION', unsupported)
  const before = view.image.brokers.get(request.brokerId)
  if (before !== undefined && context.isAlive(before.id) && !isSameDisk(before, request)) {
    return reject(
      'DUPLICATE_BROKER_REGISTRATION',
      `Another process with node.id ${request.brokerId} is running with a different log directory. Give this node a unique node.id.`,
    )
  }
  // A delayed request from an earlier incarnation would report logs as unclean that have since caught up. The check is
  // skipped while the current registration is fenced: that registration may itself be the delayed one, and the process
  // that it replaced must be able to register again.
  if (before?.isFenced === false && context.wasRegistered(before.id, request.incarnationId))
    return reject('STALE_BROKER_EPOCH', `${subject} is already registered by a newer process.`)
  return validateHost(view.image, request)
}

/** Names a finalized level that a broker with these features does not support, and the step to take. */
export function explainUnsupportedLevel(
  image: MetadataImage,
  brokerId: NodeId,
  features: BrokerRegistration['features'],
): string | undefined {
  for (const [name, level] of image.features.entries()) {
    const { min, max } = features.find((feature) => feature.name === name) ?? firstLevel
    if (min <= level && level <= max) continue
    const [age, limit] =
      level > max ? ['an older', `${max} at most`] : ['a newer', `${min} at least`]
    return `Broker ${brokerId} runs ${age} release: the cluster is at ${name} ${level}, and the broker supports ${limit}. Start it with the release that the controller runs.`
  }
  return undefined
}

// The IDs of a host's additional brokers are computed, so one may collide with the ID of a node that is currently down.
function validateHost(image: MetadataImage, request: RegisterBrokerRequest): Rejection | undefined {
  const { brokerId, machine } = request
  const before = image.brokers.get(brokerId)
  if (before !== undefined && before.machine !== machine && !isSameDisk(before, request)) {
    const id = machine === undefined ? 'this node' : `node ${machine}, which runs this broker,`
    return reject(
      'DUPLICATE_BROKER_REGISTRATION',
      `Broker ${brokerId} belongs to the host of node ${hostIdOf(before)}. Give ${id} a different node.id.`,
    )
  }
  return undefined
}

// Whether the broker still has one of its previous directories. True if none was online, since there is nothing to
// compare.
export function isSameDisk(before: BrokerRegistration, request: RegisterBrokerRequest): boolean {
  if (before.directoryIds.length === 0) return true
  return request.directories.some(({ directoryId }) => before.directoryIds.includes(directoryId))
}

// Returns the logs that the broker reported as unclean, plus those that are or may be missing. A missing log is
// recreated empty and must not count as complete. A lost log stays listed across restarts until its replica rejoins the
// ISR.
function uncleanLogsOf(view: ClusterView, request: RegisterBrokerRequest): readonly UncleanLog[] {
  const { brokerId, directories } = request
  const reported = directories.flatMap((directory) => directory.uncleanLogs)
  const incomplete = new Set(
    directories.flatMap(({ mayMissLogs, directoryId }) => (mayMissLogs ? [directoryId] : [])),
  )
  const known = new Set(reported.map(partitionKey))
  const lost = new Set(
    view.image.brokers.get(brokerId)?.uncleanLogs.filter(isLostLog).map(partitionKey),
  )
  const missing = partitionsWhere(view.image, ({ replicas }) => replicas.includes(brokerId))
    .map((target) => {
      const { replicas, directories: replicaDirectories } = registrationAt(target)
      const replicaDirectory = replicaDirectories[replicas.indexOf(brokerId)]
      const id = { topicId: target.topic.id, partition: target.partition }
      const isGone =
        replicaDirectory !== undefined &&
        (incomplete.has(replicaDirectory) || isRemoved(replicaDirectory, request))
      return isGone || (lost.size > 0 && lost.has(partitionKey(id))) ? id : undefined
    })
    .filter((id) => id !== undefined)
    .filter((id) => !known.has(partitionKey(id)))
  return [
    ...reported,
    ...missing.map((target) => ({ ...target, reason: 'corrupt' as const, endOffset: offset(0) })),
  ]
}

// A directory that merely failed to open may come back with its replicas, so it does not count as removed.
function isRemoved(id: DirectoryId, request: RegisterBrokerRequest): boolean {
  if (request.hasUnopenedDirectory) return false
  return !request.directories.some(({ directoryId }) => directoryId === id)
}

function endPreviousIncarnation(
  draft: Draft,
  request: RegisterBrokerRequest,
  uncleanLogs: readonly UncleanLog[],
): void {
  const { brokerId } = request
  const view = draft.view()
  const unclean = new Set(uncleanLogs.map(partitionKey))
  const placement = new DirectoryPlacement(view)
  const isHere = ({ replicas }: PartitionRegistration): boolean => replicas.includes(brokerId)
  const changes = partitionsWhere(view.image, isHere).map((target) => {
    const directories = movedDirectories(target, request, placement)
    const isUnclean =
      unclean.size > 0 &&
      unclean.has(partitionKey({ topicId: target.topic.id, partition: target.partition }))
    const intent: { -readonly [K in keyof ChangeIntent]: ChangeIntent[K] } = {}
    if (isUnclean) intent.unclean = brokerId
    if (directories !== undefined) intent.assignment = { directories }
    return planChange(view, target, intent)
  })
  draft.add(changes.filter((change) => change !== undefined))
}

// Assigns a new directory to a replica whose directory was removed from the configuration. The replica starts empty
// there.
function movedDirectories(
  target: ImagePartition,
  request: RegisterBrokerRequest,
  placement: DirectoryPlacement,
): readonly DirectoryId[] | undefined {
  const { replicas, directories } = registrationAt(target)
  const at = replicas.indexOf(request.brokerId)
  const present = directories[at]
  if (present === undefined || !isRemoved(present, request)) return undefined
  const next = placement.takeAmong(request.directories.map(({ directoryId }) => directoryId))
  return next === undefined ? undefined : directories.with(at, next)
}

/**
 * Unregisters a broker that has been stopped permanently and has no replicas left. Removes the registration and the
 * broker's configs. A running broker is rejected, because it would just register again.
 */
export function decideUnregister(
  { image }: ClusterView,
  { brokerId }: UnregisterBrokerRequest,
): Decision<UnregisterBrokerResponse> {
  const broker = image.brokers.get(brokerId)
  if (broker === undefined)
    return reject('BROKER_ID_NOT_REGISTERED', `Broker ${brokerId} is not registered.`)
  const count = partitionsWhere(image, ({ replicas }) => replicas.includes(brokerId)).length
  if (count > 0) {
    const has = count === 1 ? 'a replica of 1 partition' : `replicas of ${count} partitions`
    return reject(
      'INVALID_REQUEST',
      `Broker ${brokerId} still has ${has}. To drain it, run: sluice broker drain ${brokerId}`,
    )
  }
  if (!broker.isFenced)
    return reject('INVALID_REQUEST', `Broker ${brokerId} is still running. Stop its process first.`)
  const resource = brokerResource(brokerId)
  const records: readonly MetadataRecord[] = [
    { type: 'unregister-broker', brokerId, brokerEpoch: broker.epoch },
    ...Object.keys(image.configs.get(resource) ?? {}).map((key) => {
      return { type: 'config', resource, key } as const
    }),
  ]
  return decided(records, { brokerId })
}
