/**
 * Decides the cluster's feature levels (KIP-584): the first ones, and UpdateFeatures. All updates are applied or none,
 * and only to levels that every node supports.
 */
import { reject, type Rejection } from '../../../protocol/core/api/error-code.ts'
import {
  type UpdateFeaturesRequest,
  type UpdateFeaturesResponse,
} from '../../../protocol/core/api/features.ts'
import {
  describeFeatures,
  firstLevel,
  metadataVersionFeature,
  supportedFeatures,
  levelsOfBroker,
} from '../../metadata/core/features.ts'
import { type MetadataRecord } from '../../metadata/core/records/record.ts'
import { type ClusterView, type Decision } from './decision.ts'
import { decided } from '../../../log/state-machine/core/state-machine.ts'
import { type SoftState, type ControllerReplica } from './soft-state.ts'
import { type NodeId } from '../../../base/id.ts'
import { type MetadataImage } from '../../metadata/core/image/image.ts'
import { clusterResource } from '../../../config/effective-config.ts'

export function decideUpdateFeatures(
  view: ClusterView,
  { updates, validateOnly }: UpdateFeaturesRequest,
  context: Pick<SoftState, 'controllers'>,
): Decision<UpdateFeaturesResponse> {
  const { image } = view
  const known = describeFeatures(image)
  const records: MetadataRecord[] = []
  for (const { name, level, mayLower } of updates) {
    const feature = supportedFeatures.find((each) => each.name === name)
    if (feature === undefined) {
      const names = known.map((each) => each.name).join(', ')
      return invalidRequest(
        `Unknown feature ${JSON.stringify(name.slice(0, 100))}. Known features: ${names}.`,
      )
    }
    const { min, max } = feature
    if (name === metadataVersionFeature && level < min)
      return invalidRequest(
        `${name} cannot be lower than ${min}, the oldest level that this release supports. Requested: ${level}.`,
      )
    if (level < min || level > max)
      return invalidRequest(
        `Unsupported level ${level} of ${name}. Supported levels: ${min} to ${max}.`,
      )
    const current = image.features.get(name) ?? firstLevel.min
    const unsupported =
      level === current ? undefined : rejectUnsupportedLevel(view, { name, level }, context)
    if (unsupported !== undefined) return unsupported
    if (level < current && !mayLower)
      return invalidRequest(
        `${name} is at level ${current}: only a downgrade can lower it to ${level}.`,
      )
    if (level !== current) records.push({ type: 'feature-level', name, level })
  }
  return decided(validateOnly ? [] : records, { changedCount: records.length })
}

function invalidRequest(message: string): Rejection {
  return reject('INVALID_REQUEST', message)
}

// Finds the nodes that do not support a requested feature level. A node exits when it reads a record of a level that it
// does not know, so brokers that are down count too: they may restart. Controllers read the same log, and report their
// highest supported `metadata.version` in their fetch requests.

interface RequestedLevel {
  readonly name: string
  readonly level: number
}

/** A node that blocks the change, with the reason and, unless it is an observer, the command that removes it. */
interface BlockingNode {
  readonly id: NodeId
  readonly why: string
  readonly command?: string
}

/** How long a controller may take to send its first fetch to a new leader. */
const firstFetchMsMax = 5000

/** Returns a rejection that names every node that does not support the level, or undefined if all do. */
function rejectUnsupportedLevel(
  { image, nodeConfig }: ClusterView,
  requested: RequestedLevel,
  context: Pick<SoftState, 'controllers'>,
): Rejection | undefined {
  const brokers = blockingBrokers(image, requested)
  // Only `metadata.version` affects controllers.
  const others =
    requested.name === metadataVersionFeature
      ? context.controllers().filter(({ nodeId }) => nodeId !== nodeConfig.nodeId)
      : []
  const controllers = others
    .flatMap((controller) => blockingController(image, requested, controller))
    .filter(({ id }) => !brokers.some((broker) => broker.id === id))
  const all = [...brokers, ...controllers]
  if (all.length === 0) return undefined
  const isNew = others.some((one) => hasNotFetched(one) && one.lastFetchMs < firstFetchMsMax)
  const commands = all.flatMap(({ command = [] }) => command)
  const otherwise = ', or remove the nodes that will not return:'
  return reject(
    isNew ? 'NOT_READY' : 'INVALID_REQUEST',
    [
      `Not every node supports ${requested.name} at level ${requested.level}: ${all.map(({ why }) => why).join(', ')}.`,
      `Run the same version as controller ${nodeConfig.nodeId} on those nodes${commands.length === 0 ? '.' : otherwise}`,
      ...commands.map((command) => `  ${command}`),
    ].join('\n'),
  )
}

function blockingBrokers(
  image: MetadataImage,
  { name, level }: RequestedLevel,
): readonly BlockingNode[] {
  return [...image.brokers.values()].flatMap((broker) => {
    const { min, max } = levelsOfBroker(broker, name)
    if (level >= min && level <= max) return []
    const { id, isFenced } = broker
    const limit = level > max ? `level ${max} at most` : `level ${min} at least`
    const why = `broker ${id}${isFenced ? ', which is down,' : ''} supports ${limit}`
    return [{ id, why, command: `sluice broker decommission ${id}` }]
  })
}

function blockingController(
  image: MetadataImage,
  { name, level }: RequestedLevel,
  controller: ControllerReplica,
): readonly BlockingNode[] {
  const { nodeId: id } = controller
  const node = controller.isVoter ? { id, command: `sluice quorum remove-voter ${id}` } : { id }
  const broker = image.brokers.get(id)
  const max = controller.metadataVersionMax ?? (broker && levelsOfBroker(broker, name).max)
  if (max === undefined) return [{ ...node, why: `controller ${id} is not responding` }]
  return level <= max ? [] : [{ ...node, why: `controller ${id} supports level ${max} at most` }]
}

/** Whether the controller has not fetched from this leader yet, in which case its log end offset is reported as 0. */
function hasNotFetched({ logEndOffset }: ControllerReplica): boolean {
  return logEndOffset === 0
}

/**
 * Decides the bootstrap records of a cluster, which its first active controller writes (KIP-584, KIP-966).
 *
 * Writes each feature's highest level, then `min.insync.replicas` (the one setting from this node's file that must be
 * the same on all nodes; see `config/effective-config.ts`), then the operator's `initialRecords`. Produces no records
 * if the cluster is already bootstrapped.
 */
export function decideBootstrap(
  view: ClusterView,
  initialRecords: readonly MetadataRecord[],
): Decision<{ readonly isFirst: boolean }> {
  if (view.image.features.has(metadataVersionFeature)) return decided([], { isFirst: false })
  const levels = supportedFeatures.map(({ name, max: level }): MetadataRecord => ({
    type: 'feature-level',
    name,
    level,
  }))
  const key = 'min.insync.replicas'
  const minIsr = view.nodeConfig.settings[key]
  const configs: readonly MetadataRecord[] =
    minIsr === -1 ? [] : [{ type: 'config', resource: clusterResource, key, value: `${minIsr}` }]
  return decided([...levels, ...configs, ...initialRecords], { isFirst: true })
}
