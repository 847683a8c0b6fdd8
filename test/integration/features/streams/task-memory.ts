/**
 * Prints the memory that a task holds after 20,000 and after 200,000 keys. Its arguments are `table` or `count`, and
 * `ttlMs`. It has a process of its own, because the logs of a test cluster are in the test's memory.
 */
import { utf8 } from '../../../../src/base/bytes.ts'
import { StreamsBuilder } from '../../../../src/features/streams/core/topology/builder/streams-builder.ts'
import { MemoryRows } from '../../../../src/features/streams/core/topology/stores/rows.ts'
import { Task } from '../../../../src/features/streams/core/topology/task.ts'
import { TimePlan } from '../../../../src/features/streams/core/topology/time/time-plan.ts'
import { streamsDefaults } from '../../../../src/config/client-defaults.ts'
import { serde } from '../../../../src/client/serde.ts'
import { topic } from '../../../../src/client/topic-handle.ts'

const [kind, ttlMs] = process.argv.slice(2)
const options = { store: 'rows', ttlMs: Number(ttlMs) }
const input = topic('in', { key: serde.string, value: serde.string })
const builder = new StreamsBuilder()
if (kind === 'table') builder.table(input, options)
else builder.stream(input).groupByKey().count(options)
const topology = builder.build()
const task = new Task(
  {
    subtopology: topology,
    histories: new TimePlan(topology).histories,
    partition: 0,
    emit: () => undefined,
    rows: () => new MemoryRows(),
    rowsMax: streamsDefaults.cachedRowsMax,
    isCaching: false,
  },
  0,
)

let count = 0
const sizes = [20_000, 200_000].map((keyCount) => {
  for (; count < keyCount; count++) {
    const key = utf8(`visitor-${1_000_000 + count}`)
    task.process('in', { key, value: key, timestampMs: count, headers: [] }, count)
    if (count % 500 === 0) task.commit()
  }
  for (let round = 0; round < 3; round++) gc?.()
  const { heapUsed, arrayBuffers } = process.memoryUsage()
  return heapUsed + arrayBuffers
})
process.stdout.write(sizes.join(' '))
