/** Gives the schema registry (`engine/schemas`) what it needs of a broker. */
import { machineLog, type MachineLogParts } from '../partitions/machine-log.ts'
import { inflatedLog } from '../schemas/inflated-log.ts'
import { SchemaRegistry } from '../schemas/schema-registry.ts'
import { Coordinator } from '../term/coordinator.ts'
import { type BrokerIdentity } from './broker-identity.ts'
import { type PeerLinks } from './peer-links.ts'
import { type Partitions } from '../partitions/partitions.ts'
import { type Ports } from '../ports/ports.ts'
import { type MetadataPublisher } from '../quorum/metadata-publisher.ts'
import { type Lifecycle } from '../runtime/lifecycle.ts'

interface Surroundings extends MachineLogParts {
  readonly ports: Ports
  readonly identity: BrokerIdentity
  readonly metadata: MetadataPublisher
  readonly background: Lifecycle
  readonly partitions: Partitions
  readonly peerLinks: PeerLinks
}

export function makeSchemaRegistry(parts: Surroundings): SchemaRegistry {
  const { ports, identity, metadata, background, partitions, peerLinks } = parts
  return new SchemaRegistry({
    ports,
    metadata,
    clusterId: identity.clusterId,
    localId: identity.nodeId,
    closing: background.signal,
    request: async (to, call, options) => peerLinks.request(to, call, options),
    coordinate: (plan) => {
      const { clock, telemetry } = ports
      const coordinator = new Coordinator({ plan, clock, telemetry, background })
      partitions.follow(plan.topic, (hosted) => {
        coordinator.host(inflatedLog(machineLog(parts, hosted), ports))
      })
      return coordinator
    },
  })
}
