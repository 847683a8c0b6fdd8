/** Tests how a leader continues after a manifest write that may or may not have been applied. */
import { expect, test } from 'vitest'
import { withTieredCluster } from './tiered-fixture.ts'

test('after a manifest write without a response, the leader rereads the manifest before it writes again', async () => {
  await withTieredCluster(1, async (fixture) => {
    await fixture.create([1])
    await fixture.send(0, 1)
    await fixture.awaitLocalStart([1], 1)
    const operations: string[] = []
    fixture.store.faults = ({ operation, key }) => {
      if (!key.endsWith('manifest.json')) return undefined
      if (operations.length === 0 && operation !== 'swap') return undefined
      return operations.push(operation) === 1 ? 'hung' : undefined
    }
    await fixture.send(1, 2)
    await fixture.awaitLocalStart([1], 2)
    expect(operations.slice(0, 3)).toEqual(['swap', 'get', 'swap'])
    // The unanswered write, a fencing write that keeps it from landing later, and the retry.
    expect(operations.filter((operation) => operation === 'swap')).toHaveLength(3)
    expect(await fixture.values()).toEqual(['0', '1'])
  })
})
