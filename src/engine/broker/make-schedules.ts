/** Connects `engine/schedule` with the parts of a broker: its partitions of `__scheduled`, its links, its producer ids. */
import { type Authorizer } from '../../core/access/authorizer.ts'
import { scheduledTopic } from '../../core/api/internal-topics.ts'
import { machineLog, type MachineLogParts } from '../partitions/machine-log.ts'
import { type Partitions } from '../partitions/partitions.ts'
import { type ScheduleParts } from '../schedule/schedule-parts.ts'
import { Schedules } from '../schedule/schedules.ts'
import { type BrokerIdentity } from './broker-identity.ts'
import { type PeerLinks } from './peer-links.ts'
import { type ProducerIds } from './producer-ids.ts'

interface SchedulingParts
  extends MachineLogParts, Pick<ScheduleParts, 'ports' | 'background' | 'viewer' | 'metadata'> {
  readonly identity: BrokerIdentity
  readonly partitions: Partitions
  readonly peerLinks: PeerLinks
  readonly producerIds: ProducerIds
}

const producerIdTimeoutMs = 10_000

export function makeSchedules(
  parts: SchedulingParts,
  authorizer: Authorizer | undefined,
): Schedules {
  const { ports, background, viewer, metadata, identity } = parts
  const schedules = new Schedules({
    ports,
    background,
    viewer,
    metadata,
    authorizer,
    newProducerId: async (signal) =>
      parts.producerIds.take({ deadlineAtMs: ports.clock.nowMs() + producerIdTimeoutMs, signal }),
    produce: async (to, request, options) =>
      parts.peerLinks.request(to, { api: 'produce', request }, options),
  })
  parts.partitions.follow(scheduledTopic, (hosted) => {
    schedules.host({
      ...machineLog(parts, hosted),
      directory: () => hosted.log.home().path,
      partitionEpoch: () => hosted.state.registration()?.partitionEpoch ?? -1,
      isInSync: () => hosted.state.registration()?.isr.includes(identity.nodeId) === true,
    })
  })
  return schedules
}
