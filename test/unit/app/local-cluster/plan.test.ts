import { afterEach, expect, test, vi } from 'vitest'
import { planNodes } from '../../../../src/app/local-cluster/plan.ts'

const one = { nodeCount: 1, isSplit: false, ports: 'auto' } as const

afterEach(() => {
  vi.restoreAllMocks()
})

test('free ports lie to each other as the default ones do', async () => {
  const [node] = await planNodes(one)
  const grpc = node?.ports.grpc ?? 0
  expect(node?.ports).toEqual({ grpc, quorum: grpc + 1, http: grpc - 12 })
})

test('two plans that draw the same ports do not both get them, though no node listens yet', async () => {
  const random = vi.spyOn(Math, 'random')
  const [first] = await planNodes(one)
  random.mockReturnValueOnce(Number(random.mock.results.at(-1)?.value))
  const [second] = await planNodes(one)
  expect(second?.ports.grpc).not.toBe(first?.ports.grpc)
})
