/**
 * The order in which nodes get another version, a letter for each node: `b` a broker, `c` a controller that follows, `C` the active
 * one. `n` and `N` are the same for nodes that have both roles. `bbbccC` is the order that the manual recommends.
 */
import { type LocalNodeStatus } from '../../src/app/local-cluster/local-cluster.ts'

/** All 63: 3 of three nodes with both roles, and 60 of three brokers and three controllers. */
export const allOrders: readonly string[] = [...arrangements('nnN'), ...arrangements('bbbccC')]

/** The active controller first and last, brokers before, after and between the controllers. */
export const mainOrders: readonly string[] = ['nnN', 'Nnn', 'bbbccC', 'Cccbbb', 'cbCbcb']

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

function arrangements(letters: string): readonly string[] {
  if (letters === '') return ['']
  return [...new Set(letters)].flatMap((first) =>
    arrangements(letters.replace(first, '')).map((rest) => first + rest),
  )
}
