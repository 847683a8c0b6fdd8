/** Tests the group checker on hand-written histories: valid ones pass, and each invariant detects its own violation. */
import { describe, expect, test } from 'vitest'
import {
  type GroupEvent,
  GroupChecker,
  type GroupTimeouts,
} from '../../../sim/scenarios/checker/group-checker.ts'

const partition = 'p-0'
const timeouts: GroupTimeouts = {
  sessionTimeoutMs: 100,
  comeBackMs: 20,
  rebalanceTimeoutMs: 500,
  offsetsExpire: false,
}

/** A heartbeat that took 2 ms. */
function heartbeat(member: string, atMs: number, assigned?: readonly string[]): GroupEvent {
  return { type: 'told', member, sentAtMs: atMs - 2, atMs, ...(assigned && { assigned }) }
}

function reportsOwned(member: string, atMs: number, ...partitions: string[]): GroupEvent {
  return { type: 'keeps', member, atMs, partitions, hasLeft: false }
}

function leaves(member: string, atMs: number): GroupEvent {
  return { type: 'keeps', member, atMs, partitions: [], hasLeft: true }
}

function committed(member: string, atMs: number, offset: number): GroupEvent {
  return { type: 'committed', member, partition, offset, sentAtMs: atMs - 2, atMs }
}

function read(atMs: number, offset?: number): GroupEvent {
  const found = offset === undefined ? {} : { offset }
  return { type: 'offset-read', partition, sentAtMs: atMs - 2, atMs, ...found }
}

function done(...offsets: number[]): readonly GroupEvent[] {
  return offsets.map((offset) => ({ type: 'done', partition, offset }))
}

function began(member: string, offset: number): GroupEvent {
  return { type: 'began', member, partition, offset }
}

function violationsOf(
  events: readonly GroupEvent[],
  overrides: Partial<GroupTimeouts> = {},
  brokenAtMs: readonly number[] = [],
) {
  const checker = new GroupChecker({ ...timeouts, ...overrides })
  for (const event of events) checker.observe(event)
  return [...new Set(checker.finish(() => brokenAtMs).map(({ rule }) => rule))]
}

describe('valid histories pass', () => {
  test('a partition moves after its owner revokes it, and the next owner resumes at the committed offset', () => {
    const first = [heartbeat('a', 10, [partition]), read(12), began('a', 0), ...done(0, 1)]
    const transfer = [
      committed('a', 20, 2),
      heartbeat('a', 30, []),
      reportsOwned('a', 31),
      heartbeat('b', 40, [partition]),
    ]
    expect(violationsOf([...first, ...transfer, read(42, 2), began('b', 2)])).toEqual([])
  })

  test('a silent member loses its partition when its session expires, and its records are reprocessed', () => {
    const silent = [heartbeat('a', 10, [partition]), began('a', 0), ...done(0)]
    expect(
      violationsOf([...silent, heartbeat('b', 109, [partition]), read(110), began('b', 0)]),
    ).toEqual([])
  })

  test('a member whose connection broke loses its partition unless it reconnects', () => {
    const moves = [heartbeat('a', 10, [partition]), heartbeat('b', 51, [partition])]
    expect(violationsOf(moves, {}, [30])).toEqual([])
    expect(violationsOf(moves, {}, [40])).toEqual(['G2'])
    expect(
      violationsOf(
        [heartbeat('a', 10, [partition]), heartbeat('a', 35), ...moves.slice(1)],
        {},
        [30],
      ),
    ).toEqual(['G2'])
  })

  test('a member that does not revoke in time loses its partition despite its heartbeats', () => {
    const slow = [
      heartbeat('a', 10, [partition]),
      heartbeat('a', 20, []),
      heartbeat('a', 500),
      heartbeat('a', 550),
    ]
    expect(violationsOf([...slow, heartbeat('b', 560, [partition])])).toEqual([])
  })

  test('offsets of a group without members may expire', () => {
    const left = [
      heartbeat('a', 10, [partition]),
      ...done(0),
      committed('a', 20, 1),
      leaves('a', 30),
    ]
    expect(
      violationsOf([...left, heartbeat('b', 50, [partition]), read(60)], { offsetsExpire: true }),
    ).toEqual([])
  })

  // Seed 179829117973976 of the scenario `groups`.
  test('one commit from before the expiry may arrive after its member has rejoined, but not a second', () => {
    const before = [heartbeat('a', 10, [partition]), ...done(0, 1, 2, 3), committed('a', 20, 1)]
    const rejoin = [leaves('a', 300), heartbeat('a', 310, [partition]), read(320)]
    const late = [...before, ...rejoin, committed('a', 330, 4), committed('a', 340, 2)]
    expect(violationsOf(late, { offsetsExpire: true })).toEqual([])
    expect(violationsOf([...late, committed('a', 350, 1)], { offsetsExpire: true })).toEqual(['G1'])
  })
})

describe('each invariant detects its own violation', () => {
  test('G1: the committed offset goes back', () => {
    const progress = [heartbeat('a', 10, [partition]), ...done(0, 1, 2), committed('a', 20, 3)]
    expect(violationsOf([...progress, committed('a', 30, 1)])).toEqual(['G1'])
  })

  test('G2: a partition has two owners', () => {
    expect(
      violationsOf([heartbeat('a', 10, [partition]), heartbeat('b', 50, [partition])]),
    ).toEqual(['G2'])
  })

  test('G2: a member that lost its partition commits for it', () => {
    const moved = [
      heartbeat('a', 10, [partition]),
      heartbeat('a', 20, []),
      reportsOwned('a', 21),
      heartbeat('b', 30, [partition]),
    ]
    expect(violationsOf([...moved, committed('a', 40, 0)])).toEqual(['G2'])
  })

  test('G3: offsets expire though the group has members', () => {
    const staying = [
      heartbeat('a', 10, [partition]),
      ...done(0),
      committed('a', 20, 1),
      heartbeat('a', 90),
    ]
    expect(violationsOf([...staying, read(100)], { offsetsExpire: true })).toEqual(['G3'])
  })

  test('G4: an accepted commit is lost', () => {
    const staying = [heartbeat('a', 10, [partition]), ...done(0), committed('a', 20, 1)]
    expect(violationsOf([...staying, read(30)])).toEqual(['G4'])
  })

  test('L8: the next owner starts past an unprocessed record', () => {
    const first = [heartbeat('a', 10, [partition]), began('a', 0), ...done(0, 2), leaves('a', 30)]
    expect(violationsOf([...first, heartbeat('b', 50, [partition]), began('b', 3)])).toEqual(['L8'])
  })
})
