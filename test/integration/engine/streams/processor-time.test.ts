/** Windows and joins after a processor without `delayMsMax`. */
import { expect, test } from 'vitest'
import { type StreamRecord } from '../../../../src/core/topology/record.ts'
import { serde } from '../../../../src/engine/client/serde.ts'
import { counted, type Definition, scenario, type Texts } from './scenario.ts'

/** Buffers the records with the value `hold` until one has the value `flush`, and drops those with `skip`. */
function buffering(from: Texts): Texts {
  return from.process(
    ({ forward }) => {
      const held: StreamRecord<string | undefined, string>[] = []
      return (record) => {
        if (record.value === 'hold') held.push(record)
        else if (record.value === 'flush') for (const each of held.splice(0)) forward(each)
        else if (record.value !== 'skip') forward(record)
      }
    },
    { key: serde.string, value: serde.string },
  )
}

const define: Definition = ({ stream }) => counted(buffering(stream('in')))

test('the watermark closes windows and makes records late, as without the processor', async () => {
  await using run = await scenario({ in: 2 })
  await run.write('in', 0, [10])
  await run.write('in', 0, [500], 'skip')
  await run.write('in', 0, [20])
  run.start(define)
  expect(await run.outputAfter(4000)).toEqual(['0=1'])
  expect((await run.status()).operators).toMatchObject([{ lateCount: 1, cause: null }])
})

test('a buffered record corrects its window, which uses stream time from then on, also after a restart', async () => {
  await using run = await scenario({ in: 1 })
  const round = async (startMs: number): Promise<readonly string[]> => {
    await run.write('in', 0, [startMs + 10])
    await run.write('in', 0, [startMs + 20], 'hold')
    await run.write('in', 0, [startMs + 500], 'flush')
    await run.write('in', 0, [startMs + 600])
    const { app } = run.start(define)
    const output = await run.outputAfter(2000)
    await app.close()
    return output
  }
  expect(await round(0)).toEqual(['0=1', '0=2'])
  expect((await round(1000)).slice(2)).toEqual(['600=1', '1000=2'])
  expect((await run.status()).operators).toMatchObject([{ lateCount: 0, cause: 'unknown-delay' }])
})

test('a buffered record finds its match after the watermark has passed both', async () => {
  await using run = await scenario({ in: 1, other: 1 })
  await run.write('other', 0, [10, 600])
  await run.write('in', 0, [8], 'hold')
  await run.write('in', 0, [500], 'flush')
  run.start(({ stream }) =>
    stream('other').leftJoin(buffering(stream('in')), (_, other = 'none') => other, {
      store: 'pairs',
      withinMs: 5,
      graceMs: 0,
    }),
  )
  expect(await run.outputAfter(4000)).toContain('hold')
})
