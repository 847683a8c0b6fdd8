/** Tests which process `sluice broker decommission` tells the operator to stop. */
import { expect, test } from 'vitest'
import { howToStop } from '../../../../src/app/cli/commands/cluster/broker-drain.ts'

/**
 * Node 7 runs three broker processes, and node 8 was started manually on the same host. Node 2 runs two, and node 3
 * runs one.
 */
const brokers = [
  ...[2, 3, 7].map((id) => ({ id })),
  ...[8, 1007, 2007].map((id) => ({ id, machine: 7 })),
  { id: 1002, machine: 2 },
]

test.each([
  [3, 'Stop its process now'],
  [2, 'Stop its process now'],
  [7, 'Stop its process now, and that of node 8'],
  [8, 'Stop its process now'],
  [2007, 'Restart node 7 with broker.processes=2 now'],
  [1002, 'Restart node 2 with broker.processes=1 now'],
])('broker %i: %s', (id, advice) => {
  expect(howToStop(brokers, id)).toBe(advice)
})

test('an additional broker process that is not the last of its node is rejected, and the error names the last', () => {
  expect(() => howToStop(brokers, 1007)).toThrow('sluice broker decommission 2007')
})
