/** Joins the object store (`engine/tiered`) to the other parts of a broker. */
import { ownNode } from '../../core/api/request-context.ts'
import { type GroupCoordinator } from '../coordinator/group-coordinator.ts'
import { type StoreCheck } from '../tiered/store-check.ts'
import { type TierChores, Tiers } from '../tiered/tiers.ts'
import { type TierSurroundings } from '../tiered/tier-parts.ts'
import { type Announcer } from '../partitions/announcer.ts'
import { type Partitions } from '../partitions/partitions.ts'
import { type Clock } from '../ports/clock.ts'
import { TransportFault } from '../ports/fault.ts'
import { type MetadataPublisher } from '../quorum/metadata-publisher.ts'
import { type SchemaRegistry } from '../schemas/schema-registry.ts'
import { type BrokerIdentity } from './broker-identity.ts'
import { type ControllerLink } from './controller-link.ts'
import { type Standing } from './standing.ts'

interface TierGround extends Pick<
  TierSurroundings,
  'ports' | 'time' | 'viewer' | 'background' | 'storage'
> {
  readonly identity: BrokerIdentity
  readonly metadata: MetadataPublisher
  readonly partitions: Partitions
  readonly standing: Standing
  readonly announcer: Announcer
}

const timeoutMs = 10_000

export function makeTiers(ground: TierGround, check: StoreCheck): Tiers {
  const { ports, time, viewer, background, storage, announcer } = ground
  const around: TierSurroundings = {
    ports,
    time,
    viewer,
    background,
    storage,
    clusterId: ground.identity.clusterId,
    image: () => ground.metadata.current(),
    hosted: () => ground.partitions.all(),
    isServing: () => ground.standing.isServing(),
    moved: (hosted) => {
      announcer.moved(hosted)
      announcer.flush()
    },
  }
  return new Tiers(around, check)
}

export function tierChores(
  groups: GroupCoordinator,
  link: ControllerLink,
  registry: SchemaRegistry,
  clock: Clock,
): TierChores {
  return {
    positions: async () => groups.positionsBySeat(Infinity, timeoutMs),
    schemas: async (known) => registry.changedSince(known, timeoutMs),
    shareGroups: async () => {
      const deadlineAtMs = clock.nowMs() + timeoutMs
      const context = { principal: ownNode, listener: '', clientId: '', peer: '', deadlineAtMs }
      const request = { types: ['share'], knowsShareGroups: true } as const
      const listed = await groups.handle('list-groups', request, context)
      return listed.ok ? listed.value.groups.map(({ groupId }) => groupId) : undefined
    },
    alterCluster: async (key, value) => {
      const changes = [{ key, ...(value !== undefined && { value }) }]
      const resources = [{ resource: { type: 'cluster', name: '' }, changes }] as const
      try {
        await link.request('alter-configs', { resources, validateOnly: false }, { timeoutMs })
      } catch (cause) {
        // Each turn asks again until the metadata shows the change.
        if (!(cause instanceof TransportFault)) throw cause
      }
    },
  }
}
