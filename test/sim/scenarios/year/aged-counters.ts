/**
 * Edits the disks of a stopped cluster so that its counters are where years of operation would leave them. Offsets,
 * broker epochs and producer IDs are about to outgrow 32 bits, a producer's sequence number is about to wrap, and a
 * transactional ID is about to run out of epochs. The 32-bit epochs, which cannot wrap, are near their maximum.
 */
import { present } from '../../../../src/base/assert.ts'
import { epoch, nodeId, type Offset, offset, partitionEpoch } from '../../../../src/base/id.ts'
import {
  offsetsTopic,
  transactionsTopic,
} from '../../../../src/protocol/core/api/internal-topics.ts'
import {
  producerEpochMax,
  transactionalProducerIdMin,
} from '../../../../src/protocol/core/api/producer-ids.ts'
import { coordinatorPartition } from '../../../../src/log/coordinators/core/coordinator-partition.ts'
import { groupRecordCodec } from '../../../../src/log/coordinators/core/group/record-codec.ts'
import { transactionCodec } from '../../../../src/log/coordinators/core/transaction/transaction-codec.ts'
import { type MetadataImage } from '../../../../src/cluster/metadata/core/image/image.ts'
import { encodeSnapshot } from '../../../../src/cluster/metadata/core/snapshot/snapshot-codec.ts'
import { VoterSet } from '../../../../src/cluster/raft/core/voter-set.ts'
import { encodeBatch } from '../../../../src/protocol/core/record/batch-writer.ts'
import { type KeyedRecord } from '../../../../src/log/state-machine/core/state-machine.ts'
import { SnapshotFiles } from '../../../../src/cluster/raft/snapshot-files.ts'
import { ElectionStore } from '../../../../src/log/storage/election-store.ts'
import { LogDirectory } from '../../../../src/log/storage/log-directory.ts'
import { type PartitionLog } from '../../../../src/log/storage/partition-log.ts'
import {
  dataStorageSettings,
  metadataStorageSettings,
} from '../../../../src/log/storage/storage-settings.ts'
import { type LocalPorts } from '../../../../src/testkit/sim/runtime/sim-machine.ts'
import { type ClusterNode } from '../../../../src/testkit/sim/sim-cluster.ts'
import { type YearCluster } from './year-cluster.ts'

/** The name of the aged topic, group and transactional ID. */
export const agedName = 'aged'
/** The idempotent producer that has written the first record of the aged topic. */
export const agedProducer = { id: 7, epoch: 0, baseSequence: 2 ** 31 - 4 }
/** How many more transactions the aged transactional ID can run with its producer ID. */
export const remainingEpochCount = 5

const oldEpoch = epoch(2 ** 31 - 10_000)

export interface Aging {
  /** The image from before the nodes stopped. */
  readonly image: MetadataImage
  /** 2^31 or 2^32. */
  readonly boundary: number
  readonly wallMs: number
}

export async function ageCounters(cluster: YearCluster, aging: Aging): Promise<void> {
  for (const node of cluster.nodes) {
    const { ports } = node.machine.start()
    const identity = { ports, clusterId: cluster.sim.clusterId, nodeId: nodeId(node.planned.id) }
    const data = await LogDirectory.open({
      ...identity,
      path: '/data',
      settings: dataStorageSettings(node.settings),
    })
    for (const log of data.logs()) await ageLog(log, aging)
    await data.close()
    const metadata = await LogDirectory.open({
      ...identity,
      path: '/metadata',
      settings: metadataStorageSettings(node.settings),
      markEachGroup: true,
    })
    const endOffset = offset(aging.boundary - 5)
    await writeSnapshot(ports, cluster.nodes, agedImage(aging, endOffset))
    await present(metadata.logs()[0], 'the metadata log').restartAt(endOffset)
    await metadata.close()
    node.machine.kill()
  }
}

async function ageLog(log: PartitionLog, { image, boundary, wallMs }: Aging): Promise<void> {
  const { name, partitions } = present(image.topics.get(log.topicId), 'the topic of a log')
  const baseOffset = offset(boundary - 3)
  await log.restartAt(baseOffset)
  const record = agedRecordOf(name, wallMs)
  if (record === undefined || log.partition !== coordinatorPartition(agedName, partitions.length))
    return
  const records = [{ ...record, timestampMs: wallMs }]
  const producer = name === agedName && { producer: agedProducer }
  await log.append(encodeBatch({ records, baseOffset, leaderEpoch: oldEpoch, ...producer }))
}

function agedRecordOf(topic: string, wallMs: number): KeyedRecord | undefined {
  if (topic === agedName) return {}
  if (topic === offsetsTopic) {
    const value = { epoch: oldEpoch, topicsHash: 0 }
    return groupRecordCodec([]).encode({ type: 'consumer-group', groupId: agedName, value })
  }
  if (topic !== transactionsTopic) return undefined
  const producerEpoch = producerEpochMax - remainingEpochCount - 1
  const identity = { producerId: transactionalProducerIdMin + agedProducer.id + 1, producerEpoch }
  return transactionCodec.encode({
    transactionalId: agedName,
    value: {
      ...identity,
      previousProducerId: -1,
      nextProducerId: -1,
      timeoutMs: 60_000,
      state: 'empty',
      topics: [],
      startedAtMs: -1,
      updatedAtMs: wallMs,
      raisesEpoch: false,
      hasNewEpoch: false,
      resumableFrom: identity,
    },
  })
}

function agedImage({ image, boundary }: Aging, endOffset: Offset): MetadataImage {
  let { topics } = image
  const epochs = { leaderEpoch: oldEpoch, partitionEpoch: partitionEpoch(oldEpoch) }
  for (const topic of image.topics.values()) {
    const partitions = topic.partitions.map((partition) => ({ ...partition, ...epochs }))
    topics = topics.set(topic.id, { ...topic, partitions })
  }
  return { ...image, topics, offset: endOffset, epoch: oldEpoch, nextProducerId: boundary - 3 }
}

async function writeSnapshot(
  ports: LocalPorts,
  nodes: readonly ClusterNode[],
  image: MetadataImage,
): Promise<void> {
  const voters = new VoterSet(
    nodes.map(({ planned, host, metadataDirectoryId }) => ({
      nodeId: nodeId(planned.id),
      directoryId: metadataDirectoryId,
      endpoints: [{ listener: 'CONTROLLER', host, port: 7093 }],
    })),
  )
  const election = await ElectionStore.open({ files: ports.files, path: '/metadata/election' })
  await election.save({ epoch: image.epoch })
  await election.close()
  const snapshots = await SnapshotFiles.open(ports, '/metadata')
  const writer = await snapshots.write({ epoch: image.epoch, endOffset: image.offset })
  for (const bytes of encodeSnapshot({ image, voters })) await writer.append(bytes)
  await writer.finish()
}
