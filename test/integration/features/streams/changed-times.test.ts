/** A topic's `timestamp` functions keep their own watermarks when a new version adds, removes or reorders them. */
import { expect, test } from 'vitest'
import { windows } from '../../../../src/features/streams/core/topology/builder/windows.ts'
import { textTopic } from '../../../property/streams/query-topology.ts'
import { type Definition, rekeyed, scenario } from './scenario.ts'

/**
 * Each digit is a windowed count whose time is that many seconds after the record timestamp. 0 has no function, and the
 * functions of the others have the same source text unless `isRewritten` differs.
 */
function version(digits: string, isRekeyed: boolean, isRewritten = false): Definition {
  return ({ builder }) =>
    Array.from(digits, (digit) => {
      const shiftMs = Number(digit) * 1000
      const timestamp = isRewritten
        ? (value: string) => shiftMs + Number(value)
        : (value: string) => Number(value) + shiftMs
      const from = builder.stream(textTopic('in'), shiftMs === 0 ? {} : { timestamp })
      const counts = (isRekeyed ? rekeyed(from) : from)
        .groupByKey()
        .windowedBy(windows.tumbling({ sizeMs: 100, graceMs: 0 }), { emit: 'on-window-close' })
        .count({ store: `counts-${digit}` })
        .toStream()
      counts
        .map((count, { key, startMs }) => [key, `${startMs - shiftMs}=${count}`])
        .to(textTopic(`out${digit}`))
      return from.filter(() => false)
    }).reduce((one, other) => one.merge(other))
}

const edits = ['12 21', '21 12', '012 102', '12 1', '02 0', '1 21', '0 02', '2 21', '2 1', '210 01']

test.each(edits.map((edit, at) => ({ edit, isRekeyed: at % 2 === 1, isRewritten: at % 3 === 0 })))(
  'a record is late only by its own time after the change $edit',
  async ({ edit, isRekeyed, isRewritten }) => {
    const [before = '', after = ''] = edit.split(' ')
    await using run = await scenario({ in: 2, out0: 1, out1: 1, out2: 1 })
    await run.write('in', 0, [10, 110, 210])
    const { app } = run.start(version(before, isRekeyed))
    await run.cluster.advance(3500)
    await app.close()
    await run.write('in', 0, [150, 220, 310, 410])
    const { tasks } = run.start(version(after, isRekeyed, isRewritten))
    await run.cluster.advance(5000)
    expect(tasks).not.toThrow()
    for (const digit of after) {
      const values: string[] = []
      for await (const { value } of run.client
        .consumer({ from: 'earliest' })
        .subscribe(textTopic(`out${digit}`), { until: 'end' }))
        values.push(value)
      expect(values, digit).toEqual(['0=1', '100=1', '200=2', '300=1'])
    }
  },
)
