/** Tests of AlterPartitionReassignments and ListPartitionReassignments. */
import { expect, test } from 'vitest'
import { reject } from '../../../../../src/protocol/core/api/error-code.ts'
import {
  alterPartitionReassignments,
  listPartitionReassignments,
} from '../../../../../src/protocol/kafka/core/apis/admin/reassignments.ts'
import { runPlan } from './run-plan.ts'

test('null replicas cancel a reassignment, and each partition has its own result', () => {
  const partitions = [
    { partitionIndex: 0, replicas: [4, 2] },
    { partitionIndex: 1, replicas: null },
    { partitionIndex: 2, replicas: [-1] },
  ]
  const request = { allowReplicationFactorChange: false, topics: [{ name: 't', partitions }] }
  const error = reject('NO_REASSIGNMENT_IN_PROGRESS', 'no')
  const value = { partitions: [{}, { error }] }
  expect(runPlan(alterPartitionReassignments, request, { ok: true, value })).toMatchObject([
    {
      keepsReplicaCount: true,
      partitions: [
        { topic: 't', partition: 0, replicas: [4, 2] },
        { topic: 't', partition: 1 },
      ],
    },
    {
      response: {
        errorCode: 0,
        responses: [
          { name: 't', partitions: [{ errorCode: 0 }, { errorCode: 85 }, { errorCode: 39 }] },
        ],
      },
    },
  ])
})

test('reassignments in progress are grouped by topic', () => {
  const lists = { replicas: [1, 4, 2], addingReplicas: [4], removingReplicas: [1] }
  const value = { partitions: [{ topic: 't', partition: 3, ...lists }] }
  expect(runPlan(listPartitionReassignments, { topics: null }, { ok: true, value })).toMatchObject([
    {},
    { response: { topics: [{ name: 't', partitions: [{ partitionIndex: 3, ...lists }] }] } },
  ])
})
