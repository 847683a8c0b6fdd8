/** The sizing of HTTP/2 receive windows, and the detection of peers that have too many unread bytes. */
import { expect, test } from 'vitest'
import {
  FlowControl,
  type ConnectionFlow,
  newConnectionFlow,
} from '../../../../../src/protocol/grpc/server/flow-control.ts'

const kib = 1024
const mib = 1024 * kib

/** Creates a connection. `acknowledge` simulates the peer acknowledging the latest window. */
function open(): { flowState: ConnectionFlow; announced: number[]; acknowledge: () => void } {
  const announced: number[] = []
  let newest = (): void => undefined
  const flowState = newConnectionFlow((bytes, onAcknowledged) => {
    announced.push(bytes)
    newest = onAcknowledged
  })
  return {
    flowState,
    announced,
    acknowledge: () => {
      newest()
    },
  }
}

test('a connection may exceed its window only while the node is within its limit', () => {
  const flow = new FlowControl({ bytesMax: 8 * mib, connectionBytesMax: 32 * mib })
  const [{ flowState: greedy }, { flowState: modest }] = [open(), open()]
  expect(flow.add(greedy, 8 * mib)).toBe(true)
  expect(flow.add(modest, 64 * kib)).toBe(true)
  expect(flow.add(greedy, 1)).toBe(false)
  expect(flow.add(modest, 64 * kib)).toBe(false)
  expect(flow.add(greedy, -1)).toBe(true) // Reading bytes never fails a stream.
  flow.add(greedy, -2 * mib)
  expect(flow.add(modest, mib)).toBe(true)
})

test("the per-connection limit applies regardless of the node's limit", () => {
  const flow = new FlowControl({ bytesMax: 1024 * mib, connectionBytesMax: 32 * mib })
  const { flowState } = open()
  expect(flow.add(flowState, 32 * mib)).toBe(true)
  expect(flow.add(flowState, 1)).toBe(false)
})

test('each busy stream may have a full window unread, regardless of other connections', () => {
  const flow = new FlowControl({ bytesMax: 8 * mib, connectionBytesMax: 4 * mib })
  const [{ flowState: greedy }, { flowState, announced, acknowledge }] = [open(), open()]
  flow.widen(flowState)
  flow.widen(flowState)
  expect(announced).toEqual([4 * mib])
  acknowledge()
  expect(flow.add(greedy, 9 * mib)).toBe(false)
  expect(flow.add(flowState, 8 * mib)).toBe(true)
  expect(flow.add(flowState, 65 * kib)).toBe(false)
})

test('a smaller window applies only after the peer acknowledges it', () => {
  const flow = new FlowControl({ bytesMax: 4 * mib, connectionBytesMax: 32 * mib })
  const [first, second] = [open(), open()]
  flow.widen(first.flowState)
  first.acknowledge()
  flow.widen(second.flowState)
  expect([first.announced, second.announced]).toEqual([[4 * mib, 2 * mib], [2 * mib]])
  flow.add(second.flowState, 2 * mib)
  expect(flow.add(first.flowState, 4 * mib)).toBe(true)
  first.acknowledge()
  expect(flow.add(first.flowState, 1)).toBe(false)
})

test('windows halve when the number of busy streams doubles, and grow again only in large steps', () => {
  const flow = new FlowControl({ bytesMax: 8 * mib, connectionBytesMax: 32 * mib })
  const opened = Array.from({ length: 9 }, open)
  const releases = opened.map(({ flowState }) => flow.widen(flowState))
  const [first, , last] = [0, 1, 8].map((index) => opened[index]?.announced)
  expect(first).toEqual([4 * mib, 2 * mib, mib, mib / 2])
  expect(last).toEqual([mib / 2])
  for (const end of releases.splice(5)) end()
  expect(first).toEqual([4 * mib, 2 * mib, mib, mib / 2])
  expect(last).toEqual([mib / 2, 65_535])
  for (const end of releases.splice(3)) end()
  expect(first).toEqual([4 * mib, 2 * mib, mib, mib / 2, 2 * mib])
  for (const end of releases.splice(2)) end()
  expect(first).toEqual([4 * mib, 2 * mib, mib, mib / 2, 2 * mib, 4 * mib])
})
