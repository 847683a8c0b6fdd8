/** Tests which brokers can be demoted together. */
import { expect, test } from 'vitest'
import { failureDomainsOf } from '../../../../src/core/metadata/hosts.ts'
import { DegradationDetector } from '../../../../src/core/controller/demotion/degradation-detector.ts'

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
  const detector = new DegradationDetector()
  const image = { brokers: new Map([[1, { id: 1, epoch: 1 }]]) }
  const calm = { brokerId: 1, registrationEpoch: 1, delayMs: 0, stallMs: 0, links: [] }
  const isComparing = (report: object, atMs: number) =>
    detector.report(image, { ...calm, ...report }, { latencyMs: 50, roundTripMs: 180 }, atMs)
      .isComparing
  isComparing({ delayMs }, 0)
  isComparing(later, 3000)
  expect([-1, 0].map((ms) => isComparing({}, 1000 * seconds + ms))).toEqual([true, false])
})
