/**
 * The orders in which nodes are upgraded, with one letter per node: `b` is a broker, `c` a follower controller, and `C`
 * the active controller. `n` and `N` are the same as `c` and `C` for nodes with both roles. The upgrade guide
 * recommends `bbbccC`.
 */
import { type LocalNodeStatus } from '../../src/app/local-cluster/local-cluster.ts'

/** All 63 orders: 3 for three combined nodes, and 60 for three brokers and three controllers. */
export const allOrders: readonly string[] = [...permutations('nnN'), ...permutations('bbbccC')]

/**
 * A small set of orders that covers every step of all 63. A step is the upgrade of one node after a given set of nodes,
 * in any order. For example, `bcC` and `cbC` have the same third step, because the cluster has the same mix of versions
 * by then.
 */
export const mainOrders: readonly string[] = coveringOrders()

/**
 * Picks the remaining node that matches the letter. If leadership has moved so that none matches, picks one with the
 * same roles.
 */
export function nextNode(
  letter: string,
  left: readonly LocalNodeStatus[],
  activeId: number | undefined,
): LocalNodeStatus | undefined {
  const alike = left.filter(({ roles }) => roles.includes('controller') === (letter !== 'b'))
  const wantsActive = letter === 'C' || letter === 'N'
  return alike.find(({ id }) => (id === activeId) === wantsActive) ?? alike[0]
}

function coveringOrders(): readonly string[] {
  const left = new Set(allOrders.flatMap(stepsOf))
  const gainOf = (order: string): number => stepsOf(order).filter((step) => left.has(step)).length
  const chosen: string[] = []
  while (left.size > 0) {
    const best = allOrders.reduce((one, other) => (gainOf(other) > gainOf(one) ? other : one))
    for (const step of stepsOf(best)) left.delete(step)
    chosen.push(best)
  }
  return chosen
}

function stepsOf(order: string): readonly string[] {
  const letters = order.match(/./g) ?? []
  return letters.map((letter, at) => `${letters.slice(0, at).toSorted().join('')} ${letter}`)
}

function permutations(letters: string): readonly string[] {
  if (letters === '') return ['']
  return [...new Set(letters)].flatMap((first) =>
    permutations(letters.replace(first, '')).map((rest) => first + rest),
  )
}
