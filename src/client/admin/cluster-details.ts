/**
 * The results of `describeCluster` and `describeLogDirs`. They are the brokers' responses, except that some fields
 * have another name than in the protocol.
 */
import { type NodeId } from '../../base/id.ts'
import {
  type DescribedLogDir,
  type ScrubProgress,
} from '../../protocol/core/api/log-directories.ts'
import { type BrokerDescription, type MetadataResponse } from '../../protocol/core/api/metadata.ts'

/** A registered broker. */
export interface BrokerDetail extends Omit<BrokerDescription, 'machine'> {
  /** The ID of the first broker on the same host, which may be this broker. */
  readonly hostId: NodeId
}

/** One broker's view of the cluster. */
export interface ClusterDetail extends Omit<MetadataResponse, 'brokers'> {
  /** The registered brokers, including fenced ones. */
  readonly brokers: readonly BrokerDetail[]
}

/** Progress of the scrubber, which repeatedly verifies all data of a log directory in the background. */
export interface ScrubDetail extends Omit<ScrubProgress, 'damagedCount' | 'lastDamagedCount'> {
  /** Number of corrupt ranges found in the current pass. */
  readonly corruptCount: number
  /** Number of corrupt ranges found in the previous pass. */
  readonly lastCorruptCount: number
}

/** A log directory of a broker. */
export interface LogDirDetail extends Omit<DescribedLogDir, 'scrub'> {
  /** Absent if scrubbing is disabled or the directory is not open. */
  readonly scrub?: ScrubDetail
}

export function clusterDetailOf(response: MetadataResponse): ClusterDetail {
  const brokers = response.brokers.map(({ machine, ...broker }) => ({
    ...broker,
    hostId: machine ?? broker.id,
  }))
  return { ...response, brokers }
}

export function logDirDetailOf({ scrub, ...directory }: DescribedLogDir): LogDirDetail {
  if (scrub === undefined) return directory
  const { damagedCount: corruptCount, lastDamagedCount: lastCorruptCount, ...progress } = scrub
  return { ...directory, scrub: { ...progress, corruptCount, lastCorruptCount } }
}
