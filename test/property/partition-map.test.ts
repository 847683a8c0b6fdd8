import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { partitionIndex, topicId, partitionKey } from '../../src/base/id.ts'
import { PartitionMap } from '../../src/base/partition-map.ts'

const anyStep = fc.record({
  action: fc.constantFrom('set', 'set', 'set', 'delete', 'delete', 'clear'),
  topicId: fc.constantFrom('A', 'B').map((letter) => topicId(letter.repeat(22))),
  partition: fc.nat(2).map((index) => partitionIndex(index)),
})

test('a partition map behaves like a map with string keys', async () => {
  await fc.assert(
    fc.property(fc.array(anyStep, { minLength: 20 }), (steps) => {
      const [map, model] = [new PartitionMap<number>(), new Map<string, number>()]
      for (const [value, step] of steps.entries()) {
        const key = partitionKey(step)
        expect(map.get(step)).toBe(model.get(key))
        if (step.action === 'set') {
          map.set(step, value)
          model.set(key, value)
        } else if (step.action === 'delete') {
          map.delete(step)
          model.delete(key)
        } else {
          map.clear()
          model.clear()
        }
        expect([map.size, new Set(map.values())]).toEqual([model.size, new Set(model.values())])
      }
    }),
    { numRuns: 30 },
  )
})
