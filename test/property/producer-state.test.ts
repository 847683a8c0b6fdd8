/**
 * Compares the sequence number checks of `ProducerState` (idempotent produce) with a naive model that scans the whole
 * log.
 */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { offset } from '../../src/base/id.ts'
import {
  decodeProducers,
  encodeProducers,
} from '../../src/log/partitions/core/producers/producer-snapshot.ts'
import {
  ProducerState,
  type ProducerAppend,
} from '../../src/log/partitions/core/producers/producer-state.ts'

/** One record of the model's log. Undefined stands for a record without a producer ID. */
type LogRecord =
  | { readonly id: number; readonly epoch: number; readonly sequence: number }
  | undefined

const claim: fc.Arbitrary<ProducerAppend> = fc.record({
  producerId: fc.nat(1),
  producerEpoch: fc.nat(2),
  firstSequence: fc.nat(12),
  recordCount: fc.integer({ min: 1, max: 4 }),
})
const step = fc.oneof(
  { weight: 5, arbitrary: claim },
  { weight: 3, arbitrary: fc.constant('next' as const) },
  { weight: 1, arbitrary: fc.constant('other' as const) },
)

/** Returns the expected verdict for a batch, by scanning the whole log. */
function expectedVerdict(log: readonly LogRecord[], incoming: ProducerAppend): string {
  const { producerId: id, producerEpoch, firstSequence, recordCount } = incoming
  const own = log.flatMap((record, at) => (record?.id === id ? [{ ...record, at }] : []))
  const last = own.at(-1)
  if (last === undefined || producerEpoch > last.epoch)
    return firstSequence === 0 ? 'accept' : 'OUT_OF_ORDER_SEQUENCE_NUMBER'
  if (producerEpoch < last.epoch) return 'INVALID_PRODUCER_EPOCH'
  if (firstSequence === last.sequence + 1) return 'accept'
  const present = own.filter(({ epoch }) => epoch === last.epoch)
  const breaks = present.filter(({ at }, index) => present[index - 1]?.at !== at - 1)
  const from = breaks.at(-5)?.at ?? 0
  const window = present.filter(({ at }) => at >= from)
  const first = window.find(({ sequence }) => sequence === firstSequence)
  const isThere =
    first !== undefined &&
    Array.from({ length: recordCount }, (_, index) => index).every((index) =>
      window.some(
        ({ at, sequence }) => at === first.at + index && sequence === firstSequence + index,
      ),
    )
  return isThere ? `duplicate ${first.at}` : 'OUT_OF_ORDER_SEQUENCE_NUMBER'
}

function verdictText(state: ProducerState, incoming: ProducerAppend): string {
  const verdict = state.check(incoming)
  if (verdict.type === 'duplicate') return `duplicate ${verdict.baseOffset}`
  return verdict.type === 'refuse' ? verdict.code : 'accept'
}

function nextOf(log: readonly LogRecord[], id: number): ProducerAppend {
  const last = log.findLast((record) => record?.id === id)
  const firstSequence = last === undefined ? 0 : last.sequence + 1
  return { producerId: id, producerEpoch: last?.epoch ?? 0, firstSequence, recordCount: 2 }
}

/** Appends a batch to the model's log and to each state. */
function append(
  log: LogRecord[],
  states: readonly ProducerState[],
  incoming: ProducerAppend,
): void {
  const batch = { ...incoming, baseOffset: offset(log.length), appendTimeMs: -1 }
  for (const state of states) state.replay(batch, 0)
  const { producerId: id, producerEpoch: epoch, firstSequence, recordCount } = incoming
  for (let index = 0; index < recordCount; index++)
    log.push({ id, epoch, sequence: firstSequence + index })
}

test('verdicts match a model that scans the whole log, including after a snapshot is restored', async () => {
  await fc.assert(
    fc.property(
      fc.array(step, { maxLength: 60, size: 'max' }),
      fc.nat(60),
      (steps, snapshotAfter) => {
        const log: LogRecord[] = []
        const state = new ProducerState(offset(0))
        let restored: ProducerState | undefined
        for (const [index, each] of steps.entries()) {
          if (index === snapshotAfter) {
            const at = { endOffset: offset(log.length), nowMs: 0 }
            restored = decodeProducers(encodeProducers(state, 0), at)
          }
          if (each === 'other') {
            log.push(undefined)
            continue
          }
          const incoming = each === 'next' ? nextOf(log, index % 2) : each
          const expected = expectedVerdict(log, incoming)
          expect(verdictText(state, incoming)).toBe(expected)
          if (restored !== undefined) expect(verdictText(restored, incoming)).toBe(expected)
          const states = restored === undefined ? [state] : [state, restored]
          if (expected === 'accept') append(log, states, incoming)
        }
        const values = log.flatMap((record) =>
          record === undefined ? [] : [JSON.stringify(record)],
        )
        expect(new Set(values).size).toBe(values.length)
      },
    ),
    { numRuns: 300 },
  )
})
