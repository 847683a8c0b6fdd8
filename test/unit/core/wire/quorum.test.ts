/** Tests of DescribeQuorum. */
import { expect, test } from 'vitest'
import { describeQuorum } from '../../../../src/core/wire/apis/quorum.ts'
import { runPlan } from './run-plan.ts'

test('DescribeQuorum returns the voters, the observers and the voters’ endpoints', () => {
  const replica = { directoryId: 'd', logEndOffset: 9, lagMs: 0, lastFetchMs: 0 }
  const endpoint = { listener: 'CONTROLLER', host: 'one', port: 7093 }
  const voters = [{ ...replica, nodeId: 1, endpoint }]
  const observers = [{ ...replica, nodeId: 2 }]
  const value = { leaderId: 1, epoch: 3, highWatermark: 9, voters, observers }
  const [, response] = runPlan(describeQuorum, { topics: [] }, { ok: true, value })
  expect(response).toMatchObject({
    response: {
      errorCode: 0,
      topics: [
        { partitions: [{ currentVoters: [{ replicaId: 1 }], observers: [{ replicaId: 2 }] }] },
      ],
      nodes: [{ nodeId: 1, listeners: [{ name: 'CONTROLLER', host: 'one', port: 7093 }] }],
    },
  })
})
