/** Tests which replica an unclean election chooses when some logs are empty or unclean. */
import { expect, test } from 'vitest'
import { epoch, nodeId, offset } from '../../../../src/base/id.ts'
import { type ElectionContext } from '../../../../src/core/controller/election/election-context.ts'
import { electAtRisk, electUnclean } from '../../../../src/core/controller/election/unclean.ts'

/** `at100` means that the log starts and ends at offset 100, as after a jump to the leader's log start offset. */
const states = {
  down: {},
  olderRelease: { report: 'unsupported' },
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
  [['empty', 'olderRelease', 'down'], 'olderRelease'],
  [['emptyAt100', 'olderRelease', 'down'], 'olderRelease'],
  [['new', 'olderRelease', 'down'], 'olderRelease'],
  [['olderRelease', 'records', 'down'], 'records'],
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

test.each([
  ['is longer', endingAt(60), 0],
  ['is shorter', endingAt(40), 1],
  ['is an older copy', { ...endingAt(40), doubt: 'stale' }, undefined],
  ['is not reported yet', 'pending', undefined],
  ['cannot be opened', 'offline', undefined],
  ['is on a release that sends no reports', 'unsupported', undefined],
])(
  'replica 0 resigned after a failed write, replica 1 restarted with a corrupt range, and log 0 %s',
  (_, report, winner) => {
    const leader = electAtRisk({
      isr: [],
      elr: [],
      lastKnownElr: [0, 1],
      isEligible: () => true,
      uncleanLogOf: (id) => (id === 1 ? { reason: 'damaged', ...endingAt(50) } : undefined),
      reportOf: (id) => (id === 0 ? report : 'pending'),
    })
    expect(leader).toBe(winner)
  },
)
