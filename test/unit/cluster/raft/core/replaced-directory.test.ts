/** Tests `add-voter 3` while the leader still remembers an earlier directory of node 3. */
import { expect, test } from 'vitest'
import { directoryId } from '../../../../../src/base/id.ts'
import { deliver, elect, fetchRequest, key, startNode } from './raft-fixture.ts'

const endpoint = { listener: 'CONTROLLER', host: 'node3', port: 7093 }
const directories = { old: key(3).directoryId, new: directoryId('newnewnewnewnewnewnewA') }
const times = {
  fetchTimeoutMs: 10_000,
  electionTimeoutMs: 500,
  retryMs: 50,
  fetchBytesMax: 1000,
}

/** Delivers fetches such as `old@200` or `new@900:behind`, then returns the added directory or the error. */
function addVoter(fetches: string, nowMs: number, fetchWaitMsMax = 300): string {
  const raft = startNode(1, { voterCount: 2, times: { ...times, fetchWaitMsMax } })
  elect(raft)
  deliver(raft, fetchRequest({ from: 2, at: 2, epoch: 1 }), 130)
  for (const fetch of fetches.split(' ')) {
    const [name, atMs, behind] = fetch.split(/[@:]/)
    const position = behind === undefined ? { at: 2 } : { at: 1, lastEpoch: 0 }
    const replica = { ...key(3), directoryId: directories[name as keyof typeof directories] }
    const request = { ...fetchRequest({ from: 3, epoch: 1, ...position }), replica, endpoint }
    deliver(raft, request, Number(atMs))
  }
  const change = { api: 'add-voter', nodeId: key(3).nodeId } as const
  const ready = raft.step({ type: 'change-voters', requestId: 9, change }, nowMs)
  const outcome = ready.changeResponses[0]?.outcome
  if (outcome?.ok === false) return `${outcome.code}: ${outcome.message}`
  const added = ready.log.find((operation) => operation.type === 'append-voters')?.voters.at(-1)
  return `adds ${added?.directoryId ?? 'nothing'}`
}

test.each([
  ['the new directory has caught up', 'old@200 new@3000', 3100, /^adds newnew/],
  ['the new directory is behind', 'old@200 new@3000:behind', 3100, /^OPERATION_NOT_ATTEMPTED/],
  ['the new directory has not fetched yet', 'old@200', 3100, /^OPERATION_NOT_ATTEMPTED/],
  ['the old directory may be in a long poll', 'old@200 new@300', 400, /^OPERATION_NOT_ATTEMPTED/],
])(
  'add-voter never adds a dead directory or asks the operator to choose: %s',
  (_, fetches, nowMs, result) => {
    expect(addVoter(fetches, nowMs)).toMatch(result)
  },
)

test('add-voter waits for an old directory no longer than a fetch can be delayed', () => {
  expect(addVoter('old@200 new@11000', 11_100, 60_000)).toMatch(/^adds newnew/)
})

test.each([
  ['both fetch', 'old@200 new@300 old@500 new@600', 700],
  ['one of them pauses', 'old@200 new@300 old@500 new@3000', 3100],
])('two running nodes with one ID are ambiguous: %s', (_, fetches, nowMs) => {
  expect(addVoter(fetches, nowMs)).toMatch(/^INVALID_REQUEST: Several nodes have ID 3/)
})
