/**
 * Finds the nodes that do not support a requested feature level. A node exits when it reads a record of a level that it
 * does not know, so brokers that are down count too: they may restart. Controllers read the same log, and report their
 * highest supported `metadata.version` in their fetch requests.
 */
import { type NodeId } from '../../../../base/id.ts'
import { reject, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import { levelsOfBroker, metadataVersionFeature } from '../../../metadata/core/features.ts'
import { type MetadataImage } from '../../../metadata/core/image/image.ts'
import { type ClusterView } from '../decision.ts'
import { type ControllerReplica, type SoftState } from '../soft-state.ts'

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
export function rejectUnsupportedLevel(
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
