/** Tests the share coordinator's state machine under arbitrary requests. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { epoch, offset, partitionIndex, topicId } from '../../../../../../src/base/id.ts'
import {
  type ShareStateRecord,
  ShareStateMachine,
} from '../../../../../../src/features/queues/core/coordinator/share-state-machine.ts'
import {
  encodeShare,
  initialShare,
} from '../../../../../../src/features/queues/core/partition/saved-share.ts'
import { type Decision } from '../../../../../../src/log/state-machine/core/state-machine.ts'

const groupId = 'g'
const id = topicId(`${'B'.repeat(21)}A`)
const state = encodeShare(initialShare(offset(5)))

function apply<T>(
  states: ShareStateMachine,
  decision: Decision<ShareStateRecord, T>,
): T | undefined {
  if (!decision.ok) return undefined
  for (const record of decision.records) states.replay(record)
  return decision.reply(offset(0))
}

test('a save with an empty claim ID does not undo a reset', () => {
  const states = new ShareStateMachine()
  const key = { topicId: id, partition: partitionIndex(0) }
  apply(states, states.decideReset({ groupId, partitions: [{ ...key, startOffset: offset(0) }] }))
  const partitions = [{ ...key, claimId: '', sequence: 1, state }]
  expect(apply(states, states.decideSave({ groupId, partitions }))).toMatchObject({
    partitions: [{ error: { code: 'FENCED_LEADER_EPOCH' } }],
  })
})

test('no sequence of requests fails an assertion, even with duplicate partitions', async () => {
  const step = fc.record({
    kind: fc.constantFrom('claim', 'save', 'reset', 'delete'),
    claimId: fc.constantFrom('', 'a', 'b'),
    entries: fc.array(fc.tuple(fc.nat(1), fc.nat(3)), { maxLength: 3 }),
  })
  const property = fc.property(fc.array(step, { minLength: 20, maxLength: 40 }), (steps) => {
    const states = new ShareStateMachine()
    for (const { kind, claimId, entries } of steps) {
      const each = <T>(fields: (value: number) => T) =>
        entries.map(([at, value]) => ({
          topicId: id,
          partition: partitionIndex(at),
          ...fields(value),
        }))
      const starts = { startOffset: offset(1), logStartOffset: offset(0), partitionCount: 1 }
      const decide = (): Decision<ShareStateRecord, unknown> => {
        if (kind === 'claim') {
          const partitions = each((value) => ({ ...starts, leaderEpoch: epoch(value) }))
          return states.decideClaim({ groupId, claimId, partitions })
        }
        if (kind === 'save')
          return states.decideSave({
            groupId,
            partitions: each((sequence) => ({ claimId, sequence, state })),
          })
        const partitions = each((value) => (kind === 'reset' ? { startOffset: offset(value) } : {}))
        return states.decideReset({ groupId, partitions })
      }
      expect(() => apply(states, decide())).not.toThrow()
    }
  })
  await fc.assert(property, { seed: 1, numRuns: 200 })
})
