/** Groups whose instances measure time differently. `interop/streams` upgrades from a real release. */
import { expect, test } from 'vitest'
import { counted, type Definition, rekeyedCount, scenario } from './scenario.ts'

test('an instance that knows no watermarks cannot join until the markers have been read', async () => {
  await using run = await scenario({ in: 2 })
  const join = async () => {
    const older = run.start(
      rekeyedCount,
      { time: 'stream-time', commitIntervalMs: 1e6 },
      async (api, send, request) => {
        if (api.endsWith('group-heartbeat')) Object.assign(request as object, { memberId: 'older' })
        return send()
      },
    )
    await run.cluster.advance(1000)
    return older.tasks()
  }
  const first = run.start(rekeyedCount, { commitIntervalMs: 1e6 })
  await run.cluster.advance(1000)
  await expect(join()).rejects.toThrow('Upgrade this instance')
  await first.app.close()
  await expect(join()).rejects.toThrow('Upgrade this instance')
  const second = run.start(rekeyedCount, { time: 'stream-time' })
  await run.cluster.advance(2500)
  await second.app.close()
  expect(await join()).toHaveLength(4)
})

test('an instance with watermarks takes over when the one with stream time has left', async () => {
  await using run = await scenario({ in: 3 })
  const older = run.start(rekeyedCount, { time: 'stream-time' })
  await run.cluster.advance(1000)
  const newer = run.start(rekeyedCount)
  await run.cluster.advance(3000)
  expect([older.tasks().length, newer.tasks().length]).toEqual([6, 0])
  expect(newer.warnings.join()).toContain('streams-upgrade-waiting')
  await older.app.close()
  for (const partition of [0, 1, 2]) await run.write('in', partition, [10, 110, 210])
  expect(await run.outputAfter(5000)).toEqual(['0=3', '100=3'])
})

test('each record passes once, without stamps, if an instance with stream time joins and leaves', async () => {
  await using run = await scenario({ in: 2 })
  const define: Definition = ({ stream }) => {
    const all = stream('in').repartition({ name: 'all' })
    counted(all)
    return all
  }
  const options = { guarantee: 'exactly-once', idlePartitionMs: 1e9 } as const
  await run.write('in', 0, [1, 50, 60])
  const first = run.start(define, options)
  await run.cluster.advance(2000)
  await run.write('in', 1, [2, 3])
  expect(await run.outputAfter(3000)).toEqual(['1', '2', '3']) // 50 and 60 wait at lower offsets
  const second = run.start(define, { ...options, time: 'stream-time' })
  await run.cluster.advance(3000)
  expect(first.tasks()).toEqual([])
  expect(first.warnings.join()).toContain('streams-upgrade-waiting')
  await run.write('in', 0, [70])
  await run.cluster.advance(100)
  await second.app.close()
  await run.cluster.advance(2000)
  await run.write('in', 0, [90])
  await run.write('in', 1, [80])
  expect(await run.outputAfter(3000)).toEqual(['1', '2', '3', '50', '60', '70', '80'])
  expect(run.output.flatMap(({ headers }) => headers)).toEqual([])
})
