/** Tests which replica an unclean election chooses when some logs are empty or unclean. */
import { expect, test } from 'vitest'
import { epoch, nodeId, offset } from '../../../../../src/base/id.ts'
import { type ElectionContext } from '../../../../../src/cluster/controller/core/election/election-context.ts'
import {
  electAtRisk,
  electUnclean,
} from '../../../../../src/cluster/controller/core/election/unclean.ts'

/** `at100` means that the log starts and ends at offset 100, as after a jump to the leader's log start offset. */
const states = {
  down: {},
  unreported: { report: 'unknown' },
  records: { report: { lastEpoch: epoch(0), endOffset: offset(50) } },
  empty: { report: { endOffset: offset(0) } },
  emptyAt100: { report: { endOffset: offset(100) } },
  new: { report: { endOffset: offset(0) }, isNew: true },
  newAt100: { report: { endOffset: offset(100) }, isNew: true },
} as const

type State = keyof typeof states

function winnerOf(names: readonly State[], isForced = false): State | undefined {
  const stateOf = (
    id: number,
  ): { report?: ReturnType<ElectionContext['reportOf']>; isNew?: true } =>
    states[names[id] ?? 'down']
  const winner = electUnclean({
    replicas: names.map((_, id) => nodeId(id)),
    isr: [],
    elr: [],
    lastKnownElr: [],
    wantsPreferred: false,
    allowsUnclean: () => true,
    isForced,
    isRecovering: false,
    isEligible: (id) => stateOf(id).report !== undefined,
    uncleanLogOf: () => undefined,
    reportOf: (id) => stateOf(id).report ?? 'offline',
    isBeingAdded: (id) => stateOf(id).isNew === true,
    isDeclaredLost: () => false,
    isActiveFor: () => true,
  })
  return winner === undefined ? undefined : names[winner]
}

test.each<[readonly State[], State | undefined]>([
  [['empty', 'records', 'down'], 'records'],
  [['empty', 'unreported', 'down'], 'unreported'],
  [['emptyAt100', 'unreported', 'down'], 'unreported'],
  [['new', 'unreported', 'down'], 'unreported'],
  [['unreported', 'records', 'down'], 'records'],
  // The other log has only records that a leader has deleted.
  [['records', 'emptyAt100', 'down'], 'emptyAt100'],
  // The partition may never have had a record, and the setting chooses availability.
  [['empty', 'down'], 'empty'],
  [['new', 'empty', 'down'], 'empty'],
  [['newAt100', 'emptyAt100', 'down'], 'emptyAt100'],
  [['new', 'down'], undefined],
  [['newAt100', 'down'], undefined],
])('among the replicas %j, the winner is %s in either order', (names, winner) => {
  expect([winnerOf(names), winnerOf(names.toReversed())]).toEqual([winner, winner])
  expect(winnerOf(names, true)).toBe(winner ?? names[0])
})

const endingAt = (end: number) => ({ lastEpoch: epoch(0), endOffset: offset(end) })

/** Replica 0 resigned after a failed write. Replica 1 then restarted with an unclean log that ended at offset 50. */
function winnerAtRisk(
  reports: readonly unknown[],
  { reason = 'damaged', isCompacted = true, verifiesResets = false, lastKnownElr = [0, 1] } = {},
) {
  return electAtRisk({
    replicas: reports.map((_, id) => id),
    isr: [],
    elr: [],
    lastKnownElr,
    verifiesResets: () => verifiesResets,
    isBeingAdded: () => false,
    isDeclaredLost: () => false,
    isCompacted: () => isCompacted,
    isEligible: (id) => reports[id] !== 'down',
    uncleanLogOf: (id) => (id === 1 ? { reason, ...endingAt(50) } : undefined),
    reportOf: (id) => reports[id],
  })
}

test.each([
  ['is longer', endingAt(60), 0],
  ['is shorter', endingAt(40), 1],
  ['is an older copy', { ...endingAt(40), doubt: 'stale' }, undefined],
  ['is not reported yet', 'pending', undefined],
  ['cannot be opened', 'offline', undefined],
  ['is known only from the image', 'unknown', undefined],
])('the election at risk, if the log of a leader that resigned %s', (_, report, winner) => {
  expect(winnerAtRisk([report, endingAt(50)])).toBe(winner)
})

test.each([
  ['was truncated for its repair', endingAt(10), 0],
  ['is not reported yet', 'pending', undefined],
  ['is known only from the image', 'unknown', 1],
])('the election at risk, if a log that registered as damaged %s', (_, report, winner) => {
  expect(winnerAtRisk([endingAt(40), report])).toBe(winner)
})

test('with brokers of 0.5.0, a log that may have a corrupt range is not elected if that would reset another', () => {
  const partial = { ...endingAt(40), isPartial: true }
  expect(winnerAtRisk([partial, endingAt(50)])).toBeUndefined()
  expect(winnerAtRisk([partial, endingAt(50)], { isCompacted: false })).toBeUndefined()
  expect(winnerAtRisk([endingAt(60), endingAt(50), partial])).toBeUndefined()
  expect(winnerAtRisk([partial, endingAt(50)], { reason: 'interval' })).toBe(1)
  expect(winnerAtRisk([partial, endingAt(50)], { verifiesResets: true })).toBe(1)
})

test.each([
  ['down', true, undefined],
  ['down', false, 1],
  ['pending', true, undefined],
  ['pending', false, undefined],
])(
  'the election at risk, if a third replica is %s (compacted: %s)',
  (third, isCompacted, winner) => {
    expect(winnerAtRisk([endingAt(40), endingAt(50), third], { isCompacted })).toBe(winner)
  },
)

test.each([
  ['is longer', endingAt(60), 0],
  ['is as long', endingAt(50), 1],
  ['is shorter', endingAt(40), 1],
  ['is not reported yet', 'pending', undefined],
  ['is down', 'down', undefined],
])('the election at risk with a single member, if another replica %s', (_, report, winner) => {
  expect(winnerAtRisk([report, endingAt(50)], { reason: 'interval', lastKnownElr: [1] })).toBe(
    winner,
  )
})
