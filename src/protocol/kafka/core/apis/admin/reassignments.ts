/**
 * AlterPartitionReassignments and ListPartitionReassignments (KIP-455), which `kafka-reassign-partitions.sh` uses, and
 * UnregisterBroker, which `kafka-cluster.sh` uses.
 */
import { nodeId, type PartitionIndex } from '../../../../../base/id.ts'
import {
  alterPartitionReassignmentsApi,
  listPartitionReassignmentsApi,
} from '../../schemas/topics.ts'
import { unregisterBrokerApi } from '../../schemas/cluster.ts'
import { mapItems } from '../item-mapping.ts'
import { groupByTopic } from '../partition-mapping.ts'
import { adminTimeout, errorFields, kafkaApi, toPartitionIndex } from '../plan.ts'

export const alterPartitionReassignments = kafkaApi(alterPartitionReassignmentsApi, {
  needs: ['alter-reassignments'],
  plan: ({ topics, allowReplicationFactorChange: mayChange, timeoutMs }) => {
    const items = topics.flatMap(({ name: topic, partitions }) =>
      partitions.map(({ partitionIndex: index, replicas }) => ({ topic, index, replicas })),
    )
    // The last entry for a partition counts, and all of its entries get that result.
    const distinct = new Map(items.map((item) => [`${item.index}/${item.topic}`, item]))
    const mapping = mapItems([...distinct.values()], ({ topic, index, replicas }) => {
      const partition = toPartitionIndex(index)
      if (partition === undefined) {
        const message = `there is no partition ${topic}-${index}`
        return { code: 'UNKNOWN_TOPIC_OR_PARTITION' as const, message }
      }
      if (replicas === null) return { topic, partition }
      const negative = replicas.find((id) => id < 0)
      if (negative === undefined) return { topic, partition, replicas: replicas.map(nodeId) }
      const message = `there is no broker ${negative}`
      return { code: 'INVALID_REPLICA_ASSIGNMENT' as const, message }
    })
    return {
      operation: 'alter-reassignments',
      request: { partitions: mapping.entries, ...(!mayChange && { keepsReplicaCount: true }) },
      ...adminTimeout(timeoutMs),
      next: (outcome) => {
        const errors = new Map(
          mapping.mapResults(
            outcome,
            ({ partitions }) => partitions,
            ({ topic, index }, error) => [`${index}/${topic}`, error] as const,
          ),
        )
        const responses = topics.map(({ name, partitions }) => ({
          name,
          partitions: partitions.map(({ partitionIndex }) => ({
            partitionIndex,
            ...errorFields(errors.get(`${partitionIndex}/${name}`)),
          })),
        }))
        const topLevelError = errorFields(outcome.ok ? undefined : outcome)
        return {
          response: { allowReplicationFactorChange: mayChange, ...topLevelError, responses },
        }
      },
    }
  },
})

export const listPartitionReassignments = kafkaApi(listPartitionReassignmentsApi, {
  needs: ['list-reassignments'],
  plan: ({ topics, timeoutMs }) => {
    const partitions = topics?.flatMap(({ name: topic, partitionIndexes }) =>
      partitionIndexes.flatMap((index): { topic: string; partition: PartitionIndex }[] => {
        const partition = toPartitionIndex(index)
        return partition === undefined ? [] : [{ topic, partition }]
      }),
    )
    return {
      operation: 'list-reassignments',
      request: partitions === undefined ? {} : { partitions },
      ...adminTimeout(timeoutMs),
      next: (outcome) => {
        const listed = groupByTopic(
          outcome.ok ? outcome.value.partitions : [],
          ({ partition, replicas, addingReplicas, removingReplicas }) => ({
            partitionIndex: partition,
            replicas,
            addingReplicas,
            removingReplicas,
          }),
        )
        const error = errorFields(outcome.ok ? undefined : outcome)
        const named = listed.map(({ topic, partitions: reassignments }) => ({
          name: topic,
          partitions: reassignments,
        }))
        return { response: { ...error, topics: named } }
      },
    }
  },
})

export const unregisterBroker = kafkaApi(unregisterBrokerApi, {
  needs: ['unregister-broker'],
  plan: ({ brokerId }) => {
    if (brokerId < 0) {
      const message = `there is no broker ${brokerId}`
      return { response: errorFields({ code: 'BROKER_ID_NOT_REGISTERED', message }) }
    }
    return {
      operation: 'unregister-broker',
      request: { brokerId: nodeId(brokerId) },
      next: (outcome) => ({ response: errorFields(outcome.ok ? undefined : outcome) }),
    }
  },
})
