/** Compares `LinkedQueue` with a `Set`. */
import { expect, test } from 'vitest'
import { LinkedQueue, QueueLink } from '../../../src/base/linked-queue.ts'
import { seededRandom } from '../../../src/base/random.ts'

const acts = ['add', 'add', 'add', 'add', 'add', 'delete', 'delete', 'shift', 'clear'] as const

test.each([1, 2, 3])('the queue keeps the order of a Set (seed %i)', (seed) => {
  const random = seededRandom(seed)
  const links = Array.from({ length: 6 }, (_, item) => new QueueLink(item))
  const queue = new LinkedQueue<number>()
  const model = new Set<number>()
  for (let step = 0; step < 2000; step++) {
    const link = links[random.below(links.length)]
    const [first] = model
    const act = acts[random.below(acts.length)]
    expect(queue.first).toBe(first)
    if (act === 'add' || act === 'delete') {
      queue[act](link)
      model[act](link.item)
    } else if (act === 'shift') {
      expect(queue.shift()).toBe(first)
      model.delete(first)
    } else {
      queue.clear()
      model.clear()
    }
  }
})
