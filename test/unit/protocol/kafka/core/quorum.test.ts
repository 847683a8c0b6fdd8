/** Tests of DescribeQuorum, AddRaftVoter and RemoveRaftVoter. */
import { expect, test } from 'vitest'
import { type Outcome, reject } from '../../../../../src/protocol/core/api/error-code.ts'
import { type KafkaApi, type Step } from '../../../../../src/protocol/kafka/core/apis/plan.ts'
import {
  describeQuorum,
  addRaftVoter,
  removeRaftVoter,
} from '../../../../../src/protocol/kafka/core/apis/admin/quorum.ts'
import { runPlan } from './run-plan.ts'

test('DescribeQuorum returns the voters, the observers and the voters’ endpoints', () => {
  const replica = { directoryId: 'd', logEndOffset: 9, lagMs: 0, lastFetchMs: 0 }
  const endpoint = { listener: 'CONTROLLER', host: 'one', port: 7093 }
  const voters = [{ ...replica, nodeId: 1, endpoint }]
  const observers = [{ ...replica, nodeId: 2 }]
  const value = { leaderId: 1, epoch: 3, highWatermark: 9, voters, observers }
  const [, response] = runPlan(
    describeQuorum,
    { topics: [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }] },
    { ok: true, value },
  )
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

const directoryId = `${'B'.repeat(21)}A`
const otherDirectoryId = `${'C'.repeat(21)}A`
const changed = { ok: true, value: { voters: [] } } as const
const invalid = reject('INVALID_REQUEST', 'why')

/** Returns the error number of a voter change in cluster `here`, whose only voter is node 1. */
function errorOf(api: KafkaApi, fields: object, ofChange: Outcome<unknown>): unknown {
  const outcomes: Readonly<Record<string, Outcome<unknown>>> = {
    metadata: { ok: true, value: { clusterId: 'here' } },
    'describe-quorum': { ok: true, value: { voters: [{ nodeId: 1, directoryId }] } },
  }
  const request = {
    clusterId: null,
    voterId: 1,
    voterDirectoryId: directoryId,
    listeners: [{}],
    ...fields,
  }
  let step = api.plan(request as never, {} as never)
  while ('operation' in step) {
    const next: (outcome: never) => Step<unknown> = step.next
    step = next((outcomes[step.operation] ?? ofChange) as never)
  }
  return 'response' in step ? (step.response as { readonly errorCode: number }).errorCode : step
}

test.each([
  ['a valid addition', addRaftVoter, { clusterId: 'here', voterId: 2 }, changed, 0],
  ['a valid removal', removeRaftVoter, {}, changed, 0],
  ['another cluster ID', removeRaftVoter, { clusterId: 'there' }, changed, 104],
  ['a negative node ID', addRaftVoter, { voterId: -1 }, changed, 42],
  ['adding a voter again', addRaftVoter, {}, invalid, 126],
  ['adding a broker', addRaftVoter, { voterId: 2 }, invalid, 42],
  ['adding a lagging node', addRaftVoter, {}, reject('OPERATION_NOT_ATTEMPTED', 'why'), 7],
  ['removing an observer', removeRaftVoter, { voterId: 2 }, invalid, 127],
  ['another directory ID', removeRaftVoter, { voterDirectoryId: otherDirectoryId }, invalid, 127],
  ['removing the only voter', removeRaftVoter, {}, invalid, 42],
  ['a missing ACL', addRaftVoter, {}, reject('CLUSTER_AUTHORIZATION_FAILED', 'why'), 31],
] as const)('a voter change gets Kafka’s error number: %s', (...[, api, fields, outcome, code]) => {
  expect(errorOf(api, fields, outcome)).toBe(code)
})
