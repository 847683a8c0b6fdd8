/** Tests failure domains, and how the controller uses health reports. */
import { expect, test } from 'vitest'
import { failureDomainsOf } from '../../../../../src/cluster/metadata/core/hosts.ts'
import { DegradationDetector } from '../../../../../src/cluster/controller/core/demotion/degradation-detector.ts'

test.each([
  { racks: [], shared: [1, 1001] },
  { racks: ['a', 'a', 'a', 'b', 'b'], shared: [1, 1001] },
  { racks: ['a', 'a', 'a', 'b', 'c'], shared: [1, 1001, 2] },
])('with the racks $racks, the failure domain of broker 1 is $shared', ({ racks, shared }) => {
  const brokers = [{ id: 1 }, { id: 1001, machine: 1 }, { id: 2 }, { id: 3 }, { id: 4 }]
  const domains = failureDomainsOf(
    brokers.map((broker, index) => ({ ...broker, rack: racks[index] })),
  )
  expect([...domains.keys()].filter((id) => domains.get(id) === domains.get(1))).toEqual(shared)
})

test.each([
  ['a busy event loop', 60, { delayMs: 60 }, 4],
  ['a starved process', 60, { delayMs: 60, stallMs: 60 }, 7],
  ['a slow disk', 60, { disk: { directory: '/data', latencyMs: 60 } }, 7],
  ['one long stall', 300, {}, 30],
])('close measurement ends in time after %s', (_, delayMs, later, seconds) => {
  const detector = new DegradationDetector(1)
  const image = { brokers: new Map([[1, { id: 1, epoch: 1, directoryIds: [] }]]) }
  const calm = { brokerId: 1, registrationEpoch: 1, delayMs: 0, stallMs: 0, links: [] }
  const isComparing = (report: object, atMs: number) =>
    detector.report(image, { ...calm, ...report }, { latencyMs: 50, roundTripMs: 180 }, atMs)
      .isComparing
  isComparing({ delayMs }, 0)
  isComparing(later, 3000)
  expect([-1, 0].map((ms) => isComparing({}, 1000 * seconds + ms))).toEqual([true, false])
})

test.each([
  ['slow reports in bursts', { 3000: 1600, 7500: 2200 }, 'slow-link'],
  ['one slow report, then silence', { 3000: 1600 }, undefined],
  ['one slow report, then a pause', { 3000: 200, 7500: 4500, 8000: 4500 }, undefined, 4400],
  ['one network cut', { 3000: 1, 7500: 4500, 8000: 1 }, undefined],
])(
  'a gap in the reports counts only between slow ones: %s',
  (_, roundTrips: Record<number, number>, cause, pauseMs = 0) => {
    const policy = { isEnabled: true, latencyMs: 50, roundTripMs: 180, recoveryMs: 10_000 }
    const ids = [1, 2, 3]
    const image = {
      brokers: new Map(ids.map((id) => [id, { id, epoch: 1, isFenced: false, directoryIds: [] }])),
      topics: new Map(),
    }
    const detector = new DegradationDetector(1)
    const records = []
    for (let nowMs = 0; nowMs < 9000; nowMs += 500) {
      const isFaulty = nowMs >= 3000 && nowMs < 8000
      for (const brokerId of ids) {
        const ownMs = nowMs < 3000 ? 1 : roundTrips[nowMs]
        if (brokerId === 1 && ownMs === undefined) continue
        const links = ids
          .filter((id) => id !== brokerId)
          .map((id) => {
            const roundTripMs = brokerId === 1 ? ownMs : id === 1 && isFaulty ? 1600 : 1
            return { brokerId: id, roundTripMs, usualMs: 1, transferMs: 10 }
          })
        const stallMs = brokerId === 1 && nowMs === 7500 ? pauseMs : 0
        const report = { brokerId, registrationEpoch: 1, delayMs: stallMs, stallMs, links }
        detector.report(image, report, policy, nowMs)
      }
      records.push(...detector.tick(image, policy, { nowMs: nowMs + 250, wallMs: nowMs }))
    }
    expect(records[0]?.demotion?.cause).toBe(cause)
  },
)

test.each([
  ['one that follows at once', 500, {}, true],
  ['one after a reinstatement and another demotion', 7000, {}, false],
  ['one of a broker that accepts writes again', 500, { isTransferring: false }, false],
  ['one of another registration', 500, { registrationEpoch: 2 }, false],
])('a list of partitions may stand in for a report without one: %s', (_, atMs, later, isUsed) => {
  const thresholds = { latencyMs: 50, roundTripMs: 180 }
  const detector = new DegradationDetector(1)
  const calm = { brokerId: 1, registrationEpoch: 1, delayMs: 0, stallMs: 0, links: [] }
  const listAfter = (fields: object, nowMs: number) => {
    const report = { ...calm, isTransferring: true, ...fields }
    const broker = { id: 1, epoch: report.registrationEpoch, directoryIds: [] }
    detector.report({ brokers: new Map([[1, broker]]) }, report, thresholds, nowMs)
    return detector.reportOf(broker, nowMs)?.unreplicated
  }
  listAfter({ unreplicated: { partitions: [] } }, 0)
  expect(listAfter(later, atMs) !== undefined).toBe(isUsed)
  expect(listAfter(later, atMs + 1600)).toBeUndefined()
})

const thresholds = { latencyMs: 50, roundTripMs: 180 }
const calmReport = {
  registrationEpoch: 1,
  delayMs: 0,
  stallMs: 0,
  links: [],
  isTransferring: false,
}

test.each([
  ['at once', 0, 'slow-disk'],
  ['5 s late', 5000, undefined],
])('reports of a slow disk that arrive %s', (_, lateMs, cause) => {
  const policy = { ...thresholds, isEnabled: true, recoveryMs: 10_000 }
  const ids = [1, 2, 3]
  const image = {
    brokers: new Map(ids.map((id) => [id, { id, epoch: 1, isFenced: false, directoryIds: [] }])),
    topics: new Map(),
  }
  const detector = new DegradationDetector(1)
  const records = []
  for (let nowMs = 10_000; nowMs < 15_000; nowMs += 500) {
    for (const brokerId of ids) {
      const disk = { directory: '/data', latencyMs: brokerId === 1 ? 400 : 1 }
      const sentAt = { epoch: 1, ms: nowMs - (brokerId === 1 ? lateMs : 0) }
      detector.report(image, { ...calmReport, brokerId, disk, sentAt }, policy, nowMs)
    }
    records.push(...detector.tick(image, policy, { nowMs, wallMs: nowMs }))
  }
  expect(records[0]?.demotion?.cause).toBe(cause)
})

test.each([
  ['is fresh', 19_900, false, true],
  ['is late, so that it may lack records with acks=1', 15_000, false, false],
  ['is late, but of this demotion, which stopped such records', 15_000, true, true],
  ['is of an earlier demotion', 9000, true, false],
])('a list of partitions that %s', (_, ms, isTransferring, isUsed) => {
  const broker = { id: 1, epoch: 1, directoryIds: [], demotion: { cause: 'operator', detail: '' } }
  const image = { brokers: new Map([[1, broker]]) }
  const detector = new DegradationDetector(1)
  detector.tick(image, { isEnabled: false }, { nowMs: 10_000, wallMs: 0 })
  const listed = { isTransferring, unreplicated: { partitions: [] }, sentAt: { epoch: 1, ms } }
  detector.report(image, { ...calmReport, brokerId: 1, ...listed }, thresholds, 20_000)
  expect(detector.reportOf(broker, 20_000)?.unreplicated !== undefined).toBe(isUsed)
})

test('a report that was overtaken does not replace the newer one', () => {
  const broker = { id: 1, epoch: 1, directoryIds: [] }
  const image = { brokers: new Map([[1, broker]]) }
  const detector = new DegradationDetector(1)
  const report = { ...calmReport, brokerId: 1 }
  const fullDirectory = { directory: '/data', freeBytes: 0 }
  detector.report(image, { ...report, sentAt: { epoch: 1, ms: 900 } }, thresholds, 1000)
  const overtaken = { ...report, fullDirectory, sentAt: { epoch: 1, ms: 400 } }
  detector.report(image, overtaken, thresholds, 1100)
  expect(detector.reportOf(broker, 1100)).not.toHaveProperty('fullDirectory')
})

test.each([
  ['both other replicas of a partition', ['1-2', '1-3'], [1]],
  ['one other replica', ['1-2'], []],
  ['two brokers that share no partition with it', ['1-2', '1-4'], []],
  ['replicas that are cut off from each other too', ['1-2', '1-3', '2-3'], []],
])('of five brokers, one is cut off from %s', (_, cuts, demoted) => {
  const policy = { ...thresholds, isEnabled: true, recoveryMs: 10_000 }
  const ids = [1, 2, 3, 4, 5]
  const image = {
    brokers: new Map(ids.map((id) => [id, { id, epoch: 1, isFenced: false, directoryIds: [] }])),
    topics: new Map([['t', { partitions: [{ replicas: [1, 2, 3] }, { replicas: [1, 4, 5] }] }]]),
  }
  const detector = new DegradationDetector(1)
  const records = []
  for (let nowMs = 0; nowMs < 5000; nowMs += 500) {
    for (const brokerId of ids) {
      const links = ids
        .filter((id) => id !== brokerId)
        .map((id) => {
          const isCut = cuts.includes(`${Math.min(id, brokerId)}-${Math.max(id, brokerId)}`)
          return { brokerId: id, roundTripMs: isCut ? 1600 : 1, usualMs: 1, transferMs: 10 }
        })
      detector.report(image, { ...calmReport, brokerId, links }, policy, nowMs)
    }
    records.push(...detector.tick(image, policy, { nowMs, wallMs: nowMs }))
  }
  expect([...new Set(records.map(({ brokerId }) => brokerId))]).toEqual(demoted)
})
