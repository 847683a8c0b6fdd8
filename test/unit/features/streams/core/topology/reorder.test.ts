/** The stored parts of a reorder buffer: its name, its records and its queues. Also the cases in which it gives up the order. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { present } from '../../../../../../src/base/assert.ts'
import { Graph } from '../../../../../../src/features/streams/core/topology/graph.ts'
import { passThrough } from '../../../../../../src/features/streams/core/topology/operators/stateless.ts'
import { HeldRecordCodec } from '../../../../../../src/features/streams/core/topology/reorder/held-record.ts'
import { ReorderStore } from '../../../../../../src/features/streams/core/topology/reorder/reorder-store.ts'
import { MemoryRows } from '../../../../../../src/features/streams/core/topology/stores/rows.ts'
import { TimePlan } from '../../../../../../src/features/streams/core/topology/time/time-plan.ts'
import { topologyOf } from '../../../../../property/streams/query-topology.ts'
import { shapes } from '../../../../../property/streams/shapes.ts'
import { utf8 } from '../../../../../../src/base/bytes.ts'
import { crc32c } from '../../../../../../src/base/crc32c.ts'
import { responseSerde } from '../../../../../../src/features/streams/core/topology/operators/foreign-key-join.ts'
import { Task } from '../../../../../../src/features/streams/core/topology/task.ts'
import { TaskClock } from '../../../../../../src/features/streams/core/topology/time/task-clock.ts'
import { serde } from '../../../../../../src/client/serde.ts'

test('the names of the stores stay the same in every release', () => {
  const names = Object.values(shapes).map((query) => {
    const { buffers } = new TimePlan(topologyOf({ query, graceMs: 0 })).reorder
    return buffers.map(({ store }) => store.name).join(' ')
  })
  expect(names).toMatchInlineSnapshot(`
    [
      "reorder-1wx8au4",
      "reorder-r2quhw",
      "",
      "reorder-x7imy reorder-km7741",
      "reorder-tsu5g1 reorder-1rzgcpb",
      "reorder-1jyynte reorder-1tj4ika",
      "reorder-1jyynte",
      "",
      "reorder-1vqtl5b",
      "",
      "",
      "",
      "",
    ]
  `)
})

test('plain data needs no serde', async () => {
  const codec = new HeldRecordCodec(new Graph().add(passThrough(), { name: 'node' }))
  const data = fc.anything({ withBigInt: true, withDate: true, withMap: true, withSet: true })
  await fc.assert(
    fc.property(data, fc.option(fc.uint8Array(), { nil: undefined }), (value, bytes) => {
      const record = { key: bytes, value, timestampMs: 5, headers: [{ name: 'h', value: bytes }] }
      expect(codec.decode(present(codec.encode(record), 'the bytes'))).toEqual(record)
    }),
  )
})

test('a removed entry survives a crash until its cursor is stored, and is deleted after that', () => {
  const rows = new MemoryRows()
  const open = () => {
    const store = new ReorderStore({ rows, rowsMax: 0 })
    return { store, queue: store.queueOf(0) }
  }
  const first = open()
  for (let stampMs = 0; stampMs < 200; stampMs++)
    first.queue.add({ store: 'rows', rowId: 'k', row: undefined, stampMs, watermarkMs: stampMs })
  first.store.flush()
  for (const isCursorStored of [false, true]) {
    const { store, queue } = open()
    expect([...queue.storedEntries()]).toHaveLength(200)
    rows.putLast = isCursorStored ? rows.put.bind(rows) : () => undefined
    while (queue.head !== undefined) queue.shift()
    store.flush()
  }
  const last = open()
  expect(last.queue.head).toBeUndefined()
  last.queue.purge()
  last.store.flush()
  expect([...rows.pageKeys()]).toEqual([])
})

test.each(['has no stamp', 'follows a crash that kept only the buffer'])(
  'a foreign-key join keeps a response that %s',
  (how) => {
    const query = present(shapes['windows over a foreign-key join'], 'the shape')
    const topology = topologyOf({ query, graceMs: 0 })
    const subtopology = present(topology.subtopologies[0], 'the left side')
    const bufferRows = new MemoryRows()
    const start = () => {
      const inputs = { nodes: subtopology.nodes, topics: subtopology.sourceTopics }
      const clock = new TaskClock(new TimePlan(topology), inputs, (error) => {
        throw error
      })
      const rows = ({ name }: { readonly name: string }) =>
        name.startsWith('reorder-') ? bufferRows : new MemoryRows()
      const options = { partition: 0, rowsMax: 0, isCaching: false, continuesAfterError: false }
      const task = new Task({ ...options, subtopology, clock, rows, emit: () => undefined }, 0)
      const read = (topic: string, key: string, stampMs: number, value = utf8('left')): void => {
        Object.assign(clock.input(topic), { targetMs: stampMs, passableMs: stampMs - 1 })
        clock.advance()
        clock.stampMs = stampMs
        task.process(topic, { key: utf8(key), value, timestampMs: 10, headers: [] }, 0)
      }
      read('a', 'k', 10)
      read('a', 'other', 30)
      return { task, read }
    }
    if (how !== 'has no stamp') start().task.commit()
    const { task, read } = start()
    const response = { partition: 0, valueHash: crc32c(utf8('left')), value: 'right' }
    read(
      'a-foreign-answers',
      'k',
      how === 'has no stamp' ? -1 : 10,
      responseSerde(serde.string).serialize(response),
    )
    expect(task.store('a-foreign')?.find?.('k' as never, { fromMs: 0, toMs: 0 })).toMatchObject([
      { value: 'left+right' },
    ])
  },
)
