/** With watermarks, a side of a stream-table join that is read faster than it is written still holds the other one back. */
import { expect, test } from 'vitest'
import { type Definition, scenario, times } from './scenario.ts'

function lookup(repartitioned: string): Definition {
  return ({ stream }) => {
    const read = (name: string) =>
      repartitioned.includes(name) ? stream(name).repartition({ name }) : stream(name)
    return read('in').leftJoin(read('rows').toTable({ store: 'rows' }), (_, row) => row ?? 'none')
  }
}

const shapes = ['in', 'rows', 'in and rows']
const timesOf = (name: string) => times(8).map((at) => at * 10 + (name === 'in' ? 5 : 0))

test.each(shapes.flatMap((shape) => ['in', 'rows'].map((slow) => ({ shape, slow }))))(
  'each record sees the row of its time while $slow is written slowly: $shape repartitioned',
  async ({ shape, slow }) => {
    await using run = await scenario({ in: 1, rows: 1 })
    const backlog = slow === 'in' ? 'rows' : 'in'
    await run.write(backlog, 0, timesOf(backlog))
    run.start(lookup(shape))
    for (const timeMs of timesOf(slow)) {
      await run.write(slow, 0, [timeMs])
      await run.cluster.advance(700)
    }
    expect(await run.outputAfter(4000)).toEqual(timesOf('rows').map(String))
  },
)

test.each(shapes)(
  'a table with a constant time that is never idle does not block the stream: %s repartitioned',
  async (shape) => {
    await using run = await scenario({ in: 1, rows: 1 })
    await run.write('in', 0, [50])
    run.start(lookup(shape))
    for (let count = 0; count < 8; count++) {
      await run.write('rows', 0, [0])
      await run.cluster.advance(700)
    }
    expect(await run.outputAfter(0)).toEqual(['0'])
  },
)
