/** A join without results says why, in a warning and in the status that tools read. */
import { crc32 } from 'node:zlib'
import { expect, test } from 'vitest'
import { checkStreams } from '../../../../src/app/doctor/check-streams.ts'
import { textTopic } from '../../../property/streams/query-topology.ts'
import { type Definition, scenario } from './scenario.ts'

const keys = Array.from({ length: 60 }, (_, at) => `k${at}`)
const lookup: Definition = ({ builder, stream }) =>
  stream('in').join(builder.table(textTopic('rows')), (value) => value)

test.each([
  { rowsMs: 1, byCrc: [], matchCount: 60, cause: undefined },
  { rowsMs: 2, byCrc: [], matchCount: 60, cause: undefined },
  { rowsMs: 3, byCrc: [], matchCount: 0, cause: 'newer-table' },
  { rowsMs: 1, byCrc: ['rows'], matchCount: 20, cause: 'partitioner' },
  { rowsMs: 1, byCrc: ['in'], matchCount: 20, cause: 'partitioner' },
  { rowsMs: 1, byCrc: ['in', 'rows'], matchCount: 60, cause: undefined },
])(
  'rows at $rowsMs ms, with CRC32 partitioning of $byCrc: the cause is $cause',
  async ({ rowsMs, byCrc, matchCount, cause }) => {
    await using run = await scenario({ in: 3, rows: 3 })
    for (const [name, timestampMs] of Object.entries({ rows: rowsMs, in: 2 })) {
      const records = keys.map((key) => ({
        key,
        value: '',
        timestampMs,
        ...(byCrc.includes(name) && { partition: crc32(key) % 3 }),
      }))
      await run.producer.sendMany(textTopic(name), records)
    }
    await run.producer.flush()
    const { warnings, app } = run.start(lookup)
    expect(await run.outputAfter(2000)).toHaveLength(matchCount)
    expect(warnings.join().includes('join-1 is missing matches')).toBe(cause !== undefined)
    await app.close()
    run.start(lookup) // the counts survive a restart
    await run.cluster.advance(2000)
    const unmatchedCount = keys.length - matchCount
    expect((await run.status()).operators).toMatchObject(
      cause === undefined ? [] : [{ operator: 'join-1', unmatchedCount, cause }],
    )
    const [finding] = await checkStreams(run.client, 3000)
    expect(finding?.message).toContain(
      cause === undefined ? 'no discarded records' : `${unmatchedCount} unmatched`,
    )
  },
)
