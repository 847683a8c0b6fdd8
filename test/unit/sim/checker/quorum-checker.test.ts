/**
 * Tests the quorum checker on hand-written node states: valid ones pass, and each invariant detects its own violation.
 */
import { expect, test } from 'vitest'
import { epoch, offset } from '../../../../src/base/id.ts'
import { emptyImage } from '../../../../src/cluster/metadata/core/image/empty.ts'
import { QuorumChecker, type QuorumView } from '../../../sim/scenarios/checker/quorum-checker.ts'

type Entries = readonly (readonly [epoch: number, startOffset: number])[]

function view(node: string, overrides: Partial<QuorumView> = {}, epochs: Entries = []): QuorumView {
  return {
    node,
    incarnation: 1,
    voters: [['a', 'b', 'c']],
    epoch: 1,
    isLeader: false,
    highWatermark: 0,
    endOffset: 0,
    startOffset: 0,
    durableOffset: 0,
    epochs: epochs.map(([value, start]) => ({ epoch: epoch(value), startOffset: offset(start) })),
    ...overrides,
  }
}

/** A log of `end` records, all on disk. */
function log(end: number): Partial<QuorumView> {
  return { endOffset: end, durableOffset: end }
}

function violationsOf(work: (checker: QuorumChecker) => void): readonly string[] {
  const broken = new Set<string>()
  work(
    new QuorumChecker(({ rule }) => {
      broken.add(rule)
    }),
  )
  return [...broken]
}

test('a quorum that elects, commits, and elects again passes', () => {
  const broken = violationsOf((checker) => {
    checker.voteGranted('b', 1, 'a')
    checker.observe([
      view('a', { isLeader: true, ...log(2) }, [[1, 0]]),
      view('b', log(2), [[1, 0]]),
      view('c'),
    ])
    checker.observe([
      view('a', { isLeader: true, highWatermark: 2, ...log(3) }, [[1, 0]]),
      view('b', log(2), [[1, 0]]),
      view('c'),
    ])
    checker.epochReported('b', 1, 2)
    checker.epochReported('b', 1, 1)
    checker.voteGranted('c', 2, 'b')
    checker.observe([
      view('a', { highWatermark: 2, ...log(3) }, [[1, 0]]),
      view('b', { epoch: 2, isLeader: true, highWatermark: 1, ...log(3) }, [
        [1, 0],
        [2, 2],
      ]),
      view('c', { epoch: 2, ...log(2) }, [[1, 0]]),
    ])
    checker.observe([
      view('a', { incarnation: 2, epoch: 2, ...log(2) }, [[1, 0]]),
      view('b', { epoch: 2, isLeader: true, highWatermark: 3, ...log(3) }, [
        [1, 0],
        [2, 2],
      ]),
      view('c', { epoch: 2, ...log(3) }, [
        [1, 0],
        [2, 2],
      ]),
    ])
    expect(checker.committedOffset()).toBe(3)
  })
  expect(broken).toEqual([])
})

test('R1: two leaders of one epoch', () => {
  expect(
    violationsOf((checker) => {
      checker.observe([view('a', { isLeader: true }), view('b', { isLeader: true })])
    }),
  ).toEqual(['R1'])
})

test('R2: an epoch decreases, in a message or across a restart', () => {
  expect(
    violationsOf((checker) => {
      checker.epochReported('a', 1, 3)
      checker.epochReported('a', 2, 2)
    }),
  ).toEqual(['R2'])
  expect(
    violationsOf((checker) => {
      checker.epochReported('a', 1, 3)
      checker.observe([view('a', { incarnation: 2, epoch: 2 })])
    }),
  ).toEqual(['R2'])
})

test('R3: two votes in one epoch', () => {
  expect(
    violationsOf((checker) => {
      checker.voteGranted('a', 1, 'b')
      checker.voteGranted('a', 2, 'c')
      checker.voteGranted('a', 1, 'c')
    }),
  ).toEqual(['R3'])
})

test('R4: a high watermark goes back', () => {
  expect(
    violationsOf((checker) => {
      const others = [view('b', log(2), [[1, 0]]), view('c', log(2), [[1, 0]])]
      checker.observe([view('a', { highWatermark: 2, ...log(2) }, [[1, 0]]), ...others])
      checker.observe([view('a', { highWatermark: 1, ...log(2) }, [[1, 0]]), ...others])
    }),
  ).toEqual(['R4'])
})

test('R5: committed records are not on the disks of a majority', () => {
  expect(
    violationsOf((checker) => {
      checker.observe([
        view('a', { isLeader: true, highWatermark: 2, ...log(2) }, [[1, 0]]),
        view('b', { endOffset: 2, durableOffset: 1 }, [[1, 0]]),
        view('c'),
      ])
    }),
  ).toEqual(['R5'])
})

// Seed 179827329793628 of the `mirror` scenario.
test('R5: a starting node may have fetched committed records, and is checked once it runs', () => {
  const leader = view('a', { isLeader: true, highWatermark: 2, ...log(2) }, [[1, 0]])
  const starting = view('b', { ...log(1), isOutdated: true }, [[1, 0]])
  const broken = (...later: readonly QuorumView[]): readonly string[] =>
    violationsOf((checker) => {
      for (const follower of [starting, ...later]) checker.observe([leader, follower, view('c')])
    })
  expect(broken()).toEqual([])
  expect(broken(view('b', { ...log(1), incarnation: 2 }, [[1, 0]]))).toEqual(['R5'])
})

test('R6: one epoch starts at two offsets, or after two epochs', () => {
  for (const other of [
    [
      [1, 0],
      [2, 3],
    ],
    [[2, 2]],
  ] satisfies Entries[])
    expect(
      violationsOf((checker) => {
        checker.observe([
          view('a', log(4), [
            [1, 0],
            [2, 2],
          ]),
          view('b', log(4), other),
        ])
      }),
    ).toEqual(['R6'])
})

test('R7: a leader lacks previously committed records', () => {
  expect(
    violationsOf((checker) => {
      const others = [view('b', log(2), [[1, 0]]), view('c', log(1), [[1, 0]])]
      checker.observe([
        view('a', { isLeader: true, highWatermark: 2, ...log(2) }, [[1, 0]]),
        ...others,
      ])
      checker.observe([
        view('a', { highWatermark: 2, ...log(2) }, [[1, 0]]),
        view('b', log(2), [[1, 0]]),
        view('c', { epoch: 2, isLeader: true, ...log(1) }, [[1, 0]]),
      ])
    }),
  ).toEqual(['R7'])
})

test('R8: a log is truncated below its high watermark', () => {
  const checker = (incarnation: number): readonly string[] =>
    violationsOf((checker) => {
      const others = [view('b', log(2), [[1, 0]]), view('c', log(2), [[1, 0]])]
      checker.observe([view('a', { highWatermark: 2, ...log(2) }, [[1, 0]]), ...others])
      checker.observe([
        view('a', { incarnation, highWatermark: 2, ...log(1) }, [[1, 0]]),
        ...others,
      ])
    })
  expect(checker(1)).toEqual(['R8'])
  expect(checker(2)).toEqual([])
})

test('dropping in-flight records after a failed write is not a truncation, even if others committed them', () => {
  const broken = violationsOf((checker) => {
    const others = [view('b', log(4), [[1, 0]]), view('c', log(4), [[1, 0]])]
    const inFlight = { highWatermark: 3, endOffset: 4, durableOffset: 2 }
    checker.observe([view('a', inFlight, [[1, 0]]), ...others])
    checker.observe([view('a', { highWatermark: 3, ...log(2) }, [[1, 0]]), ...others])
  })
  expect(broken).toEqual([])
})

test('R9: a leader advances its high watermark to a record of an older epoch', () => {
  expect(
    violationsOf((checker) => {
      const others = [view('b', log(2), [[1, 0]]), view('c', log(2), [[1, 0]])]
      const leader = { epoch: 2, isLeader: true, ...log(3) }
      const epochs: Entries = [
        [1, 0],
        [2, 2],
      ]
      checker.observe([view('a', leader, epochs), ...others])
      checker.observe([view('a', { ...leader, highWatermark: 2 }, epochs), ...others])
    }),
  ).toEqual(['R9'])
})

test('R12: equal offsets with unequal images', () => {
  const image = { ...emptyImage, offset: offset(3) }
  const other = { ...image, features: image.features.set('metadata.version', 1) }
  expect(
    violationsOf((checker) => {
      checker.observe([view('a', { image }), view('b', { image: { ...image } })])
    }),
  ).toEqual([])
  expect(
    violationsOf((checker) => {
      checker.observe([view('a', { image }), view('b', { image: other })])
    }),
  ).toEqual(['R12'])
})
