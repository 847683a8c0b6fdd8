/** Tests that a consumer group member that missed a heartbeat response gets its assignment again. */
import { expect, test } from 'vitest'
import { decideConsumerGroupHeartbeat } from '../../../../../src/log/coordinators/core/group/consumer/consumer-rules.ts'
import { CoordinatorFixture } from './coordinator-fixture.ts'

const caller = { clientId: 'c', host: 'h:1', newMemberId: '' }
const allFields = { rebalanceTimeoutMs: 1000, topicNames: ['t'], owned: [] }

test('an unchanged assignment is resent only in response to a heartbeat with all fields', () => {
  const fixture = new CoordinatorFixture()
  fixture.setTopic('t', 2)
  const heartbeat = (memberEpoch: number, fields: Partial<typeof allFields>) => {
    const request = { groupId: 'g', memberId: 'm', memberEpoch, ...fields }
    const outcome = fixture.execute((view) => decideConsumerGroupHeartbeat(view, request, caller))
    if (!outcome.ok) throw new Error(outcome.message)
    return outcome.value
  }
  const { memberEpoch, assignment } = heartbeat(0, allFields)
  expect(assignment).toMatchObject([{ partitions: [0, 1] }])
  expect(heartbeat(memberEpoch, {}).assignment).toBeUndefined()
  expect(heartbeat(memberEpoch, allFields).assignment).toEqual(assignment)
})
