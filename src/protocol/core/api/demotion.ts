/**
 * The operations that find and demote a degraded broker: brokers probe each other, report their measurements to the
 * controller, and an operator can order a demotion. `cluster/controller/core/demotion` decides.
 */
import { endpoint } from './endpoint.ts'
import {
  brokerEpoch,
  bytes,
  count,
  directoryId,
  epoch,
  flag,
  list,
  nodeId,
  nonEmptyList,
  offset,
  optional,
  partition,
  shape,
  text,
  topicId,
  type Value,
} from './shape.ts'
import { altersCluster, isNode } from './guards.ts'
import { onCluster, notAudited } from './audited-change.ts'
import { defineOperation } from './operation.ts'

/** From the best replica to the worst. A slow link may be a cut one, and a full disk may still replicate. */
const causesBySeverity = [
  ['operator', 'recovering'],
  ['slow-disk', 'starved', 'flapping'],
  ['slow-link'],
  ['full-disk'],
  ['hung-disk'],
] as const

export type DemotionCause = (typeof causesBySeverity)[number][number]

const severities = new Map<string, number>(
  causesBySeverity.flatMap((causes, at) => causes.map((cause) => [cause, at + 1] as const)),
)

/** Each partition prefers the replicas with the lowest severity. It is 0 without a demotion. An unknown cause counts as slow. */
export function severityOf(cause: string | undefined): number {
  return cause === undefined ? 0 : (severities.get(cause) ?? severityOf('slow-disk'))
}

/** Whether a broker of this severity has a full or hung directory, which says nothing about its other directories. */
export function isDirectoryFault(severity: number): boolean {
  return severity >= severityOf('full-disk')
}

/** The severity of one replica of a broker. Beside a full or hung directory, a replica in an intact one can still commit. */
export function replicaSeverity(brokerSeverity: number, isDirectoryIntact: boolean): number {
  return isDirectoryIntact && isDirectoryFault(brokerSeverity)
    ? severityOf('slow-disk')
    : brokerSeverity
}

/** Whether a broker of this severity was measured to be slow or stuck, and is not merely demoted as a precaution. */
export function isDegraded(severity: number): boolean {
  return severity > severityOf('operator')
}

/** Whether writes can be expected to complete with a broker of this severity in the ISR, however slowly. */
export function canCommit(severity: number): boolean {
  return severity < severityOf('slow-link')
}

/**
 * The number of other members with which an ISR does without a demoted broker. While that broker can commit, its demotion
 * must not leave a partition with one copy of its new records and without a failover.
 */
export function membersToReplace(severity: number, minIsrCount: number): number {
  return canCommit(severity) ? Math.max(2, minIsrCount) : minIsrCount
}

/**
 * Whether a broker runs and is demoted only as a precaution. Its replicas follow their leaders outside the ISR, and rejoin
 * when another broker fails, so their absence from an ISR is no fault.
 */
export function isStandby(broker: {
  readonly isFenced?: boolean
  readonly demotion?: { readonly cause: string }
}): boolean {
  const severity = severityOf(broker.demotion?.cause)
  return broker.isFenced !== true && severity > 0 && !isDegraded(severity)
}

/** Why a broker is demoted. */
export const demotion = shape({
  /** `operator`, `recovering`, `hung-disk`, `slow-disk`, `full-disk`, `starved`, `flapping` or `slow-link`. A newer release may report others. */
  cause: text,
  /** The measurement that led to the demotion, in words. */
  detail: text,
})
export type Demotion = Value<typeof demotion>

/** Brokers measure, and the controller compares them, at this interval. */
export const healthIntervalMs = 500
export const probePaddingBytesMax = 256 * 1024

/** A leader's view of one partition. */
const replicationProgress = shape({
  topicId,
  partition,
  /** The leader's log start offset. */
  logStartOffset: offset,
  /** No committed record is at this offset or above. */
  committedOffset: offset,
  /** Every replica has the records below this offset, and they are committed. */
  replicatedOffset: offset,
})
export type ReplicationProgress = Value<typeof replicationProgress>

export const probeBroker = defineOperation({
  service: 'Replication',
  handledBy: 'any-broker',
  isRead: true,
  stream: 'also',
  request: shape({
    /** Node ID of the sender. */
    brokerId: nodeId,
    /** The size of the response's padding. At most 256 KiB are sent. */
    paddingBytes: count,
    /** Deleted topics. The receiver accepts no records for them until it has applied this metadata offset. */
    deletion: optional(
      shape({
        /** Their names. */
        topics: list(text),
        /** The receiver accepts no records for them until it has applied this metadata offset. */
        offset,
      }),
    ),
    /** The partitions whose progress the sender wants to know. */
    partitions: nonEmptyList(shape({ topicId, partition })),
  }),
  /** A broker whose metadata directory has hung or is full learns these facts only from its peers. */
  response: shape({
    /** The offset of its metadata image. */
    metadataOffset: offset,
    /** The sender is demoted or fenced. */
    isReplaced: flag,
    /** The quorum epoch. */
    controllerEpoch: epoch,
    /** The quorum leader, if it is known. */
    controller: optional(endpoint),
    /** Zeros. */
    padding: bytes,
    /** Of the requested partitions that the receiver leads. */
    progress: nonEmptyList(replicationProgress),
  }),
  permission: isNode,
})
export type ProbeBrokerRequest = Value<typeof probeBroker.request>
export type ProbeBrokerResponse = Value<typeof probeBroker.response>

const linkSample = shape({
  brokerId: nodeId,
  /** The latest round trip, or the age of a probe in flight if that is longer. */
  roundTripMs: count,
  /** The shortest round trip since the sender started. */
  usualMs: count,
  /** The estimated time to receive 1 MiB. Measured only on request. */
  transferMs: optional(count),
})
export type LinkSample = Value<typeof linkSample>

/** The slowest call on any of the node's directories, including calls in flight. */
const diskSample = shape({
  /** Path of the directory. */
  directory: text,
  /** Duration of the call so far, in ms. */
  latencyMs: count,
})
export type DiskSample = Value<typeof diskSample>

/** A time on the monotonic clock of the controller that is active in this quorum epoch. */
const controllerTime = shape({
  /** The quorum epoch in which that controller is active. */
  epoch,
  /** The time, in ms. */
  ms: count,
})
export type ControllerTime = Value<typeof controllerTime>

export const reportHealth = defineOperation({
  service: 'Controller',
  handledBy: 'active-controller',
  stream: 'also',
  /** A broker's measurements since its previous report. Unlike a heartbeat, it does not renew the session. */
  request: shape({
    brokerId: nodeId,
    registrationEpoch: brokerEpoch,
    /** Absent if the disks were idle. */
    disk: optional(diskSample),
    /** Absent if every directory has space. */
    fullDirectory: optional(
      shape({
        /** Path of the directory. */
        directory: text,
        /** Free space of its disk. */
        freeBytes: count,
      }),
    ),
    /** The log directories that have space and respond. Empty if the metadata directory is full or hangs. */
    intactDirectoryIds: nonEmptyList(directoryId),
    /** The longest delay of a timer. */
    delayMs: count,
    /** The longest delay of a timer that the process's own work does not explain. */
    stallMs: count,
    /** The links to the brokers that it probes. */
    links: list(linkSample),
    /** The partitions that would lose records with `acks` 0 or 1 in a leader change. If absent, any partition may. */
    unreplicated: optional(
      shape({
        /** At most 1,000. */
        partitions: list(shape({ topicId, partition })),
      }),
    ),
    /** The broker knows that it is demoted, and has prepared its partitions for a leader change. */
    isTransferring: flag,
    /** The report was sent at this time or later. It increases with each report. Absent until a controller has responded. */
    sentAt: optional(controllerTime),
  }),
  response: shape({
    isDemoted: flag,
    /** Some broker looks degraded. All brokers must report at every interval, and probe their disks. */
    isComparing: flag,
    /** Some link looks slow. All brokers must measure `transferMs`. */
    wantsTransfers: flag,
    /** The cause of the demotion, which a broker with a hung metadata directory learns only from here. */
    cause: optional(text),
    /** When the report arrived. */
    receivedAt: optional(controllerTime),
    /** Of all brokers that are demoted for a full or hung disk, so that leaders rank replicas as the controller does. */
    intactDirectoryIds: nonEmptyList(directoryId),
  }),
  permission: isNode,
  audit: notAudited,
})
export type HealthReport = Value<typeof reportHealth.request>
export type ReportHealthResponse = Value<typeof reportHealth.response>

export const demoteBroker = defineOperation({
  service: 'Cluster',
  handledBy: 'active-controller',
  viaBrokers: true,
  isIdempotent: true,
  /** The first broker of a host stands for all of its brokers. */
  request: shape({
    /** The broker's ID. The first broker of a host stands for all of its brokers. */
    brokerId: nodeId,
    /** False ends the demotion. */
    isDemoted: flag,
  }),
  response: shape({ brokerIds: list(nodeId) }),
  permission: altersCluster,
  audit: ({ request: { brokerId, isDemoted } }) => [
    onCluster('alter', `broker ${brokerId} ${isDemoted ? 'demoted' : 'reinstated'}`),
  ],
})
export type DemoteBrokerRequest = Value<typeof demoteBroker.request>
export type DemoteBrokerResponse = Value<typeof demoteBroker.response>
