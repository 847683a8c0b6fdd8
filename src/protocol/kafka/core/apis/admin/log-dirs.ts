/** DescribeLogDirs and AlterReplicaLogDirs, which apply to the directories of the receiving broker. */
import { alterReplicaLogDirsApi, describeLogDirsApi } from '../../schemas/topics.ts'
import { mapItems } from '../item-mapping.ts'
import { groupByTopic } from '../partition-mapping.ts'
import { errorNumber, kafkaApi, toPartitionIndex } from '../plan.ts'

export const describeLogDirs = kafkaApi(describeLogDirsApi, {
  needs: ['describe-log-dirs'],
  versions: '1-4',
  plan: ({ topics }) => ({
    operation: 'describe-log-dirs',
    request: topics === null ? {} : { topics: topics.map(({ topic }) => topic) },
    next: (outcome) => {
      if (!outcome.ok) return { response: { errorCode: errorNumber(outcome.code), results: [] } }
      const requested = new Set(
        topics?.flatMap(({ topic, partitions }) => partitions.map((index) => `${topic}-${index}`)),
      )
      const isRequested = (topic: string, partition: number): boolean =>
        topics === null || requested.has(`${topic}-${partition}`)
      const results = outcome.value.directories.map(({ path, state, disk, logs }) => ({
        errorCode: state === 'offline' ? errorNumber('KAFKA_STORAGE_ERROR') : 0,
        logDir: path,
        topics: groupByTopic(
          logs.filter(({ topic, partition }) => isRequested(topic, partition)),
          ({ partition, bytes, offsetLag, isFuture }) => ({
            partitionIndex: partition,
            partitionSize: bytes,
            offsetLag,
            isFutureKey: isFuture,
          }),
        ).map(({ topic, partitions }) => ({ name: topic, partitions })),
        totalBytes: disk?.totalBytes ?? -1,
        usableBytes: disk?.freeBytes ?? -1,
      }))
      return { response: { errorCode: 0, results } }
    },
  }),
})

/** Kafka's LOG_DIR_NOT_FOUND. Sluice's own clients get INVALID_REQUEST. */
const logDirNotFound = 57

export const alterReplicaLogDirs = kafkaApi(alterReplicaLogDirsApi, {
  needs: ['alter-replica-log-dirs'],
  plan: ({ dirs }) => {
    const items = dirs.flatMap(({ path, topics }) =>
      topics.flatMap(({ name, partitions }) =>
        partitions.map((index) => ({ path, topic: name, index })),
      ),
    )
    // The last entry for a partition counts.
    const distinct = new Map(items.map((item) => [`${item.index}/${item.topic}`, item]))
    const requested = mapItems([...distinct.values()], ({ path, topic, index }) => {
      const partition = toPartitionIndex(index)
      if (partition !== undefined) return { path, topic, partition }
      const message = `there is no partition ${topic}-${index}`
      return { code: 'UNKNOWN_TOPIC_OR_PARTITION' as const, message }
    })
    return {
      operation: 'alter-replica-log-dirs',
      request: { moves: requested.entries },
      next: (outcome) => {
        const moved = requested.mapResults(
          outcome,
          ({ moves }) => moves,
          ({ topic, index }, error) => ({
            topic,
            index,
            errorCode:
              error?.code === 'INVALID_REQUEST' ? logDirNotFound : errorNumber(error?.code),
          }),
        )
        const results = groupByTopic(moved, ({ index, errorCode }) => ({
          partitionIndex: index,
          errorCode,
        }))
        return {
          response: {
            results: results.map(({ topic, partitions }) => ({ topicName: topic, partitions })),
          },
        }
      },
    }
  },
})
