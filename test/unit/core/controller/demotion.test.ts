/** Tests which brokers can be demoted together. */
import { expect, test } from 'vitest'
import { failureDomainsOf } from '../../../../src/core/metadata/hosts.ts'

test.each([
  { racks: [], shared: [1, 1001] },
  { racks: ['a', 'a', 'a', 'b', 'b'], shared: [1, 1001] },
  { racks: ['a', 'a', 'a', 'b', 'c'], shared: [1, 1001, 2] },
])('with the racks $racks, the failure domain of broker 1 is $shared', ({ racks, shared }) => {
  const brokers = [{ id: 1 }, { id: 1001, machine: 1 }, { id: 2 }, { id: 3 }, { id: 4 }]
  const domains = failureDomainsOf(
    brokers.map((broker, index) => ({ ...broker, rack: racks[index] })),
  )
  expect([...domains.keys()].filter((id) => domains.get(id) === domains.get(1))).toEqual(shared)
})
