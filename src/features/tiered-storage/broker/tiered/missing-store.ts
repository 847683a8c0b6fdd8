/**
 * Replaces tiered storage on a broker that lacks `remote.log.storage.url` although the cluster uses an object store. A
 * tiered topic's records below the local start offset are then unavailable, not deleted: readers get a retriable error,
 * and nothing is deleted from the log.
 */
import { offset } from '../../../../base/id.ts'
import { type NodeConfigContext } from '../../../../config/effective-config.ts'
import { isStoreRequired } from '../../core/settings/store-marks.ts'
import { type MetadataImage } from '../../../../cluster/metadata/core/image/image.ts'
import { tierPolicy } from '../../core/tiered/policy.ts'
import { type HostedPartition } from '../../../../log/partitions/hosted-partition.ts'
import { type RemoteRecords } from '../../../../log/partitions/remote-records.ts'
import { ObjectStoreFault } from '../../../../ports/fault.ts'

export class MissingStore {
  readonly #image: () => MetadataImage
  readonly #nodeConfig: NodeConfigContext

  constructor(image: () => MetadataImage, nodeConfig: NodeConfigContext) {
    this.#image = image
    this.#nodeConfig = nodeConfig
  }

  /** Returns undefined if all records of the replica are in its local log. */
  of(hosted: HostedPartition): RemoteRecords | undefined {
    const image = this.#image()
    if (!isStoreRequired(image)) return undefined
    const topic = { name: hosted.topicName, config: hosted.config() }
    const mode = tierPolicy(image, this.#nodeConfig, topic)?.mode
    if (mode === undefined || mode === 'emptying') return undefined
    const reason = `remote.log.storage.url is not set on broker ${this.#nodeConfig.nodeId}, but the cluster uses tiered storage. Set it and restart the node`
    return unavailableRecords(hosted, reason)
  }
}

function unavailableRecords({ log, producers }: HostedPartition, reason: string): RemoteRecords {
  return {
    arrivalCount: 0,
    firstOffset: () => offset(0),
    firstOffsetProblem: () => (log.startOffset() === 0 ? undefined : reason),
    awaitsProducers: () => producers.awaitsMerge(),
    objects: () => [],
    read: ({ from }) => ({
      slices: [],
      nextOffset: from,
      bytes: 0,
      aborted: [],
      fault: new ObjectStoreFault(reason),
    }),
    times: () => {
      if (log.startOffset() > 0) throw new ObjectStoreFault(reason)
      return log
    },
    epochAt: () => undefined,
    endOfEpoch: () => undefined,
    deleteBefore: async () => Promise.resolve(reason),
  }
}
