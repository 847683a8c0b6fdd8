/** Tests of the `InFlight` map. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { InFlight } from '../../../src/base/in-flight.ts'

test('an item can be taken only once, and iteration follows insertion order', () => {
  const requests = new InFlight<{ readonly name: string }>()
  const ids = ['a', 'b', 'c'].map((name) => requests.add({ name }))
  expect(requests.take(ids[1] ?? 0)).toEqual({ name: 'b' })
  expect(requests.take(ids[1] ?? 0)).toBeUndefined()
  expect(requests.size).toBe(2)
  expect([...requests].map(({ name }) => name)).toEqual(['a', 'c'])
  requests.put(9, { name: 'd' })
  expect(requests.has(9)).toBe(true)
  expect([...requests.entries()].map(([id]) => id)).toEqual([ids[0], ids[2], 9])
})

test('an item that is removed during iteration is skipped', () => {
  const requests = new InFlight<{ readonly name: string }>()
  const ids = ['a', 'b', 'c'].map((name) => requests.add({ name }))
  const seen: string[] = []
  for (const { name } of requests) {
    seen.push(name)
    requests.take(ids[1] ?? 0)
  }
  expect(seen).toEqual(['a', 'c'])
})

test('any sequence of additions and removals matches a Map', async () => {
  await fc.assert(
    fc.property(fc.array(fc.integer({ min: 0, max: 3 })), (ids) => {
      const requests = new InFlight<object>()
      const model = new Map<number, object>()
      for (const [step, id] of ids.entries()) {
        expect(requests.has(id)).toBe(model.has(id))
        if (model.has(id)) {
          expect(requests.take(id)).toBe(model.get(id))
          model.delete(id)
        } else {
          const item = { step }
          requests.put(id, item)
          model.set(id, item)
        }
        expect(requests.size).toBe(model.size)
        expect([...requests.entries()]).toEqual([...model])
        expect([...requests]).toEqual([...model.values()])
      }
    }),
  )
})
