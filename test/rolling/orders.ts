/**
 * The order in which nodes get another version, a letter for each node: `b` a broker, `c` a controller that follows, `C` the active
 * one. `n` and `N` are the same for nodes that have both roles. `bbbccC` is the order that the manual recommends.
 */
import { type LocalNodeStatus } from '../../src/app/local-cluster/local-cluster.ts'

/** All 63: 3 of three nodes with both roles, and 60 of three brokers and three controllers. */
export const allOrders: readonly string[] = [...arrangements('nnN'), ...arrangements('bbbccC')]

/**
 * A few orders that together take every step of all 63. A step is a node's turn, with the nodes that came before it in any order:
 * `bcC` and `cbC` have the same third step, since the cluster has the same versions by then.
 */
export const mainOrders: readonly string[] = coveringOrders()

/** The next node of those that are left. Where leadership has moved so that none fits the letter, one of the same roles. */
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

function arrangements(letters: string): readonly string[] {
  if (letters === '') return ['']
  return [...new Set(letters)].flatMap((first) =>
    arrangements(letters.replace(first, '')).map((rest) => first + rest),
  )
}
