/** Tests automatic port allocation for a local cluster. */
import { afterEach, expect, test, vi } from 'vitest'
import { planNodes } from '../../../../src/app/local-cluster/plan.ts'

const one = { nodeCount: 1, isSplit: false, ports: 'auto' } as const

afterEach(() => {
  vi.restoreAllMocks()
})

test('automatic ports have the same spacing as the default ports', async () => {
  const [node] = await planNodes(one)
  const grpc = node?.ports.grpc ?? 0
  expect(node?.ports).toEqual({ grpc, quorum: grpc + 1, http: grpc - 12 })
})

test('two plans that draw the same ports get different ones, even before a node listens', async () => {
  const random = vi.spyOn(Math, 'random')
  const [first] = await planNodes(one)
  random.mockReturnValueOnce(Number(random.mock.results.at(-1)?.value))
  const [second] = await planNodes(one)
  expect(second?.ports.grpc).not.toBe(first?.ports.grpc)
})
