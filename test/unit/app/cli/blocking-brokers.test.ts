/** Tests what `reassign apply` and `broker decommission` say that a reassignment waits for. */
import { expect, test } from 'vitest'
import { noteBlockingBrokers } from '../../../../src/app/cli/unavailable-nodes.ts'

/** Moves the replica of broker 3, which is down, to broker 4. */
function notesFor(state: object, demotion?: object): string[] {
  const notes: string[] = []
  const brokers = [1, 2, 3, 4].map((id) => ({
    id,
    isFenced: id === 3,
    ...(id === 1 && { demotion }),
  }))
  const partition = { partition: 0, leaderEpoch: 2, replicas: [1, 2, 3], elr: [], ...state }
  const cluster = { brokers, topics: [{ name: 'orders', partitions: [partition] }] }
  const moves = [{ topic: 'orders', partition: 0, replicas: [1, 2, 4] }]
  noteBlockingBrokers({ note: (text: string) => notes.push(text) }, cluster, moves)
  return notes
}

test('a partition without a leader waits for an election, not for its replicas', () => {
  expect(notesFor({ isr: [], elr: [1] })).toEqual([
    expect.stringMatching(
      /orders-0 waits for a leader.*sluice elect unclean --topic orders --force$/,
    ),
  ])
})

test('a reassignment waits for a lagging broker, but not for one that is only demoted', () => {
  const state = { leader: 2, isr: [2] }
  expect(notesFor(state)).toEqual(['Reassignments wait for broker 1 until it is in sync.'])
  expect(notesFor(state, { cause: 'operator' })).toEqual([])
})
